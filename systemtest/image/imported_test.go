package image

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/rig/child"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// bootsAfterImport takes the image for somebody's guest. It imports it into a cluster, and boots it from its LUN.
func bootsAfterImport(t *testing.T, image string) {
	bin := program.Build(t)
	c := testsite.New(t, testsite.Options{Binary: bin, Nodes: 1})
	config := "--config=" + c.Nodes[0].File

	c.Within(bootTime).Await("the import", func(ctx context.Context) (bool, error) {
		out, err := exec.CommandContext(ctx, bin, "volume", "create", "guest", "--from", image, "--replicas=1",
			config).CombinedOutput()
		return err == nil, errors.New(string(out))
	})
	run(t, bin, "lun", "export", "guest", "--everybody", "--yes", config)

	console := filepath.Join(t.TempDir(), "console")
	qemu := child.Start(t, exec.Command("qemu-system-x86_64", "-accel", "tcg", "-m", "1024", "-nodefaults",
		"-display", "none", "-serial", "file:"+console, "-drive",
		"if=virtio,format=raw,file=iscsi://"+c.Virtual+"/iqn.2026-11.app.pmsapp:guest/1"))
	defer qemu.Kill()

	err := local.Wait(t.Context(), "the guest's login prompt", bootTime, func(context.Context) (bool, error) {
		output, err := os.ReadFile(console)
		return strings.Contains(string(output), " login:"), err
	})
	if err != nil {
		t.Error(err)
	}
}
