package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/systemtest/rig/child"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// TestData follows the data of volumes and files through everything that copies or restores it. The parts share a
// cluster of three storage nodes.
func TestData(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts daemons")
	}
	bin := program.Build(t)
	c := testsite.New(t, testsite.Options{Binary: bin, Nodes: 3, NFS: true})
	t.Run("sizes", func(t *testing.T) { testSizes(site{c.For(t)}) })
	t.Run("chains", func(t *testing.T) { testChains(site{c.For(t)}) })
	t.Run("holes", func(t *testing.T) { testHoles(t, site{c.For(t)}) })
}

// site is a cluster with its admin and its hosts. Its methods end the test if something fails.
type site struct{ *testsite.Site }

// admin runs a command of pmsapp, which is given as for fmt.Sprintf, and returns its output.
func (s site) admin(format string, a ...any) string {
	s.T.Helper()
	command := fmt.Sprintf(format, a...)
	out, err := pmsapp(s.T, s.Binary, s.Nodes[0].File, strings.Fields(command)...)
	if err != nil {
		s.T.Fatalf("pmsapp %s: %v: %s", command, err, out)
	}
	return out
}

// run runs a program. Its output goes to out, if that is not nil.
func (s site) run(out io.Writer, name string, args ...string) {
	s.T.Helper()
	ctx, cancel := context.WithTimeout(s.Ctx, local.Timeout)
	defer cancel()
	var output bytes.Buffer
	cmd := exec.CommandContext(ctx, name, args...)
	if cmd.Stdout, cmd.Stderr = out, &output; out == nil {
		cmd.Stdout = &output
	}
	if err := cmd.Run(); err != nil {
		s.T.Fatalf("%s %s: %v: %s", name, strings.Join(args, " "), err, &output)
	}
}

// awaitVolume waits until holds accepts a volume, and returns the volume.
func (s site) awaitVolume(volume, what string, holds func(api.Volume) bool) (v api.Volume) {
	s.T.Helper()
	s.Await(volume+" "+what, func(ctx context.Context) (_ bool, err error) {
		v, err = s.Client().Volume(ctx, volume)
		return err == nil && holds(v), err
	})
	return v
}

// settled waits until a volume is served, and nothing is being copied or restored.
func (s site) settled(volume string) api.Volume {
	s.T.Helper()
	return s.awaitVolume(volume, "to settle", func(v api.Volume) bool {
		return testsite.InSync(v) && len(v.Replicas) == v.Wanted && v.Flatten == nil
	})
}

// newLUN makes a volume on node1 and node2, and exports it.
func (s site) newLUN(name string, size int64) {
	s.T.Helper()
	create(s.Site, name, "--size", fmt.Sprint(size), "--nodes", "node1,node2", "--over-subscribe")
	s.admin("lun export %s --everybody --yes", name)
}

// write writes to a LUN as a host, and logs out.
func (s site) write(volume string, off int64, b []byte) {
	s.T.Helper()
	d := login(s.Site, volume)
	defer d.Close()
	s.Must(d.WriteAt(s.Ctx, b, off))
}

// url returns the address of a target's LUN for QEMU.
func (s site) url(target string) string {
	return fmt.Sprintf("iscsi://%s/%s/%d", s.Virtual, target, targets.DefaultLUN)
}

// mirror copies a raw image to a LUN, as QEMU does when the disk of a running guest is moved. discard is QEMU's option
// for the LUN: "unmap" or "ignore".
func (s site) mirror(image, volume, discard string) {
	s.T.Helper()
	ctx, cancel := context.WithTimeout(s.Ctx, local.Timeout)
	defer cancel()
	q := exec.CommandContext(ctx, "qemu-storage-daemon", "--chardev", "stdio,id=q", "--monitor", "chardev=q",
		"--blockdev", "driver=file,node-name=old,filename="+image,
		"--blockdev", fmt.Sprintf("driver=iscsi,node-name=new,transport=tcp,portal=%s,target=%s,lun=%d,discard=%s",
			s.Virtual, targets.TargetName(volume), targets.DefaultLUN, discard))
	q.Stderr = s.T.Output()
	in, err := q.StdinPipe()
	s.Must(err)
	out, err := q.StdoutPipe()
	s.Must(err)
	defer child.Start(s.T, q).Kill()
	_, err = io.WriteString(in, `{"execute": "qmp_capabilities"} {"execute": "blockdev-mirror", "arguments": `+
		`{"job-id": "m", "device": "old", "target": "new", "sync": "full"}}`+"\n")
	s.Must(err)
	for answers := json.NewDecoder(out); ; {
		var a struct {
			Event       string
			Error, Data map[string]any
		}
		s.Must(answers.Decode(&a))
		switch {
		case a.Event == "BLOCK_JOB_READY":
			return
		case a.Error != nil || a.Event == "BLOCK_JOB_COMPLETED":
			s.T.Fatalf("QEMU's mirror has failed: %+v", a)
		}
	}
}
