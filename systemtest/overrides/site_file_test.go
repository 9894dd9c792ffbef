package overrides

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/cli/sitefile"
	"github.com/pmsapp/pmsapp/systemtest/rig/loop"
)

// exportedFile is the file of a site as it was at one time.
type exportedFile struct {
	site
	name, text string
}

// export writes the site's file, and the secrets that it names, by the names of their files.
func (s site) export(secrets map[string]string) exportedFile {
	dir := s.T.TempDir()
	f := exportedFile{s, filepath.Join(dir, "site.yaml"), s.Run("site export")}

	s.Must(os.WriteFile(f.name, []byte(f.text), 0o600))
	s.Must(os.Mkdir(filepath.Join(dir, "secrets"), 0o700))
	for name, secret := range secrets {
		s.Must(os.WriteFile(filepath.Join(dir, "secrets", name), []byte(secret+"\n"), 0o600))
	}

	return f
}

// takesBack checks that diff reports a change of a kind of object, and that apply undoes it.
func (f exportedFile) takesBack(kind string) {
	f.T.Helper()

	diff := f.Command(f.Ctx, "site diff --json", f.name)
	out, _ := diff.Output() // The status is checked.
	if status := diff.ProcessState.ExitCode(); status != 3 || !hasPendingStep(out, kind) {
		f.T.Errorf("expected diff to end with 3, and to have a step for the %s, got %d and\n%s", kind, status, out)
	}

	f.Run("site apply --yes", f.name)
	f.Run("site diff", f.name)

	if after := f.Run("site export"); after != f.text {
		f.T.Errorf("expected the site to be\n%s\ngot\n%s", f.text, after)
	}
}

func hasPendingStep(printed []byte, kind string) bool {
	var plan sitefile.Plan
	if json.Unmarshal(printed, &plan) != nil {
		return false
	}

	return slices.ContainsFunc(plan.Steps, func(s sitefile.Step) bool {
		return s.Kind == kind && s.Result != sitefile.Unchanged
	})
}

func TestSiteFileTakesBackAChangeOfTheAddresses(t *testing.T) {
	withSite(t, nil, func(s site) {
		const home = "10.79.0.72"

		moveTo := func(address string) {
			s.Run("virtual-address set " + address)
			s.awaitOutput("virtual-address finish", address)
		}

		moveTo(newAddress)
		s.Run("home-address add node2 " + home)
		file := s.export(nil)

		s.Run("home-address remove --yes " + home)
		file.takesBack("node")

		moveTo("10.79.0.61")
		file.takesBack("virtual-address")
		s.awaitOutput("virtual-address finish", newAddress)

		t.Log("no file removes an address")
		s.Must(os.WriteFile(file.name, []byte("format: 1\nvirtual_address: none\nnodes: {node2: {home_address: none}}"),
			0o600))
		s.Run("site apply --exact --yes", file.name)

		if after := s.Run("site export"); after != file.text {
			t.Errorf("expected the addresses to stay as in\n%s\ngot\n%s", file.text, after)
		}
	})
}

func TestSiteFileTakesBackAChangeOfTheUPS(t *testing.T) {
	if _, err := os.Stat(nutPrograms + "/upsd"); err != nil {
		t.Skip(err)
	}

	const set = "ups set --node node1 --user pmsapp --password-file " + nutFiles + "/right "

	withSite(t, nil, func(s site) {
		s.startNUT()
		s.Run(set + upsName)
		file := s.export(map[string]string{"ups-node1.password": "correct horse #1"})

		for _, command := range []string{
			set + upsName + ":3493",
			set + upsName + " --feeds node",
			set + upsName + " --wait 0s",
			"ups remove --node node1",
		} {
			s.Run(command, "--yes")
			file.takesBack("ups")
		}
	})
}

func TestSiteFileTakesBackAChangeOfTheCatalogsCopies(t *testing.T) {
	s, dir := onLoopback(t), loop.MountExt4(t)
	url := strings.Replace(s.backupServer(dir).URL, "//", "//anna:correct-horse@", 1)
	s.awaitOutput("volume create vm1 --size 16M", "")

	toDirectory, toServer := " --directory "+dir, " --ca "+dir+"/ca --url "+url+"/copies/"

	s.Run("catalog copies set" + toDirectory + toServer)
	file := s.export(map[string]string{"catalog-copies.url": url + "/copies/"})

	for _, command := range []string{"set" + toDirectory, "set" + toServer, "set" + toDirectory + toServer + "other/",
		"disable"} {
		s.Run("catalog copies "+command, "--yes")
		file.takesBack("catalog-copies")
	}
}
