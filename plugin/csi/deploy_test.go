package csi

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/pmsapp/pmsapp/appliance/cli"
	"github.com/pmsapp/pmsapp/internal/optin"
)

// object is the part of a Kubernetes object that the manifests have, and that refers to something. A field
// without a tag gets only a key in small letters.
type object struct {
	Kind     string
	Metadata struct{ Name, Namespace string }
	// Of classes
	Provisioner, Driver string
	Parameters          map[string]string
	// Of bindings
	Subjects []struct{ Kind, Name, Namespace string }
	RoleRef  struct{ Kind, Name string } `yaml:"roleRef"`
	// Of pods
	Spec struct {
		Selector struct {
			MatchLabels map[string]string `yaml:"matchLabels"`
		}
		Template struct {
			Metadata struct{ Labels map[string]string }
			Spec     pod
		}
	}
}

type pod struct {
	ServiceAccountName string `yaml:"serviceAccountName"`
	Containers         []container
	Volumes            []podVolume
	HostPID            bool `yaml:"hostPID"`
}

type podVolume struct {
	Name     string
	HostPath *struct{ Path string } `yaml:"hostPath"`
}

type container struct {
	Name, Image     string
	Args            []string
	Env             []struct{ Name, Value string }
	VolumeMounts    []struct{ Name string }   `yaml:"volumeMounts"`
	SecurityContext struct{ Privileged bool } `yaml:"securityContext"`
}

func manifests(t *testing.T) (all []object) {
	t.Helper()
	files, err := filepath.Glob("deploy/*.yaml")
	if err != nil || len(files) != 4 {
		t.Fatal(files, err)
	}
	for _, name := range files {
		f, err := os.Open(name)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		for d := yaml.NewDecoder(f); ; {
			var o object
			if err := d.Decode(&o); errors.Is(err, io.EOF) {
				break
			} else if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			all = append(all, o)
		}
	}
	return all
}

// TestManifests checks all that refers to something else: objects to each other, and the arguments of containers to
// the command line of this program.
func TestManifests(t *testing.T) {
	all := manifests(t)
	exists := func(kind, name string) {
		t.Helper()
		if !slices.ContainsFunc(all, func(o object) bool { return o.Kind == kind && o.Metadata.Name == name }) {
			t.Errorf("there is no %s %s", kind, name)
		}
	}
	exists("CSIDriver", Name)
	started := 0
	for _, o := range all {
		if driver := o.Provisioner + o.Driver; driver != "" && driver != Name {
			t.Errorf("%s %s is for the driver %s", o.Kind, o.Metadata.Name, driver)
		}
		if o.Kind == "StorageClass" {
			if _, err := readParameters(o.Parameters); err != nil {
				t.Error(err)
			}
		}
		for _, s := range o.Subjects {
			exists(s.Kind, s.Name)
		}
		if o.RoleRef.Name != "" {
			exists(o.RoleRef.Kind, o.RoleRef.Name)
		}
		p := o.Spec.Template
		for key, value := range o.Spec.Selector.MatchLabels {
			if p.Metadata.Labels[key] != value {
				t.Errorf("%s does not select its own pods", o.Metadata.Name)
			}
		}
		if p.Spec.ServiceAccountName != "" {
			exists("ServiceAccount", p.Spec.ServiceAccountName)
		}
		for _, c := range p.Spec.Containers {
			for _, m := range c.VolumeMounts {
				if !slices.ContainsFunc(p.Spec.Volumes, func(v podVolume) bool { return v.Name == m.Name }) {
					t.Errorf("%s: container %s has no volume %s", o.Metadata.Name, c.Name, m.Name)
				}
			}
			if c.Name == "driver" {
				starts(t, c)
				started++
			}
		}
	}
	if started != 4 {
		t.Errorf("the driver runs in %d places", started)
	}
}

// TestSELinux: SELinux lets only privileged containers use the host's files and processes, and the socket of a
// privileged container. The containers of other pods have one label, so they reach each other without privileges.
func TestSELinux(t *testing.T) {
	privileged := 0
	for _, o := range manifests(t) {
		p := o.Spec.Template.Spec
		onHost := p.HostPID || slices.ContainsFunc(p.Volumes, func(v podVolume) bool { return v.HostPath != nil })
		for _, c := range p.Containers {
			if c.SecurityContext.Privileged != onHost {
				t.Errorf("%s uses the host: %t, and its container %s is privileged: %t", o.Metadata.Name, onHost,
					c.Name, c.SecurityContext.Privileged)
			}
			if onHost {
				privileged++
			}
		}
	}
	if privileged != 4 {
		t.Errorf("%d containers use the host", privileged)
	}
}

// TestManual: the manual lets the privileged pods of the node service into their namespace without a warning, and
// applies every manifest.
func TestManual(t *testing.T) {
	text := string(must[[]byte](t)(os.ReadFile("../../docs/KUBERNETES.md")))
	const label = "kubectl label namespace pmsapp pod-security.kubernetes.io/"
	wants := []string{label + "enforce=privileged", label + "warn=privileged"}
	for _, file := range must[[]string](t)(filepath.Glob("deploy/*.yaml")) {
		wants = append(wants, "-f plugin/csi/"+file)
	}
	for _, want := range wants {
		if !strings.Contains(text, want) {
			t.Errorf("the manual does not have %q", want)
		}
	}
}

// TestSchemas checks the manifests against the types of Kubernetes' own interface. The program that does it is a module
// of its own, because it needs Kubernetes' modules.
func TestSchemas(t *testing.T) {
	if testing.Short() {
		t.Skip("builds a program with Kubernetes' modules")
	}
	optin.Test(t)

	check := func(files ...string) (string, error) {
		cmd := exec.CommandContext(t.Context(), "go", append([]string{"run", "-C", "deploy/schemas", "."}, files...)...)
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	if out, err := check("../driver.yaml", "../classes.yaml", "../snapshots.yaml", "../talos.yaml"); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	text, err := os.ReadFile("deploy/driver.yaml")
	if err != nil {
		t.Fatal(err)
	}
	wrong := filepath.Join(t.TempDir(), "wrong.yaml")
	if err := os.WriteFile(wrong, bytes.ReplaceAll(text, []byte("hostPID: true"), []byte("hostPid: true")),
		0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := check(wrong); err == nil || !strings.Contains(out, `unknown field "spec.template.spec.hostPid"`) {
		t.Errorf("a typing error is not found: %v\n%s", err, out)
	}
}

// starts runs the command of a container, which must start the driver at a socket that the container shares with
// others.
func starts(t *testing.T, c container) {
	t.Helper()
	token := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(token, []byte("pmsapp-token.secret."+strings.Repeat("A", 43)), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, e := range c.Env {
		t.Setenv(e.Name, map[string]string{"PMSAPP_API": "192.0.2.10:7443", "PMSAPP_TOKEN_FILE": token,
			"NODE_NAME": "worker", "PATH": os.Getenv("PATH")}[e.Name])
	}
	var got cli.CSIDriver
	var reported strings.Builder
	status := cli.Run(t.Context(), c.Args, cli.Streams{Out: &reported, Err: &reported,
		CSI: func(_ context.Context, d cli.CSIDriver) error {
			got = d
			return nil
		}})
	if status != 0 || !strings.HasPrefix(got.Socket, "unix:///") || (got.Cluster == nil) != (got.Node == "worker") {
		t.Errorf("%q: exit status %d, %+v\n%s", c.Args, status, got, reported.String())
	}
}
