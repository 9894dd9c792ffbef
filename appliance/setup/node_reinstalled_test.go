package setup

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/config"
)

// TestReinstalledProxmox: only a machine that is new to its cluster is told to add the storage to Proxmox.
func TestReinstalledProxmox(t *testing.T) {
	for _, reinstalled := range []bool{false, true} {
		b := newBench(t)
		b.host.Root = machine(t, map[string]string{proxmoxProgram: ""})
		c, err := config.Load(b.file)
		if err == nil {
			err = os.MkdirAll(filepath.Join(c.State, stagingDir), 0o700)
		}
		if err != nil {
			t.Fatal(err)
		}
		c.Virtual.Portal, c.Pools = "127.0.0.10:3260", nil
		b.staged = stagedIdentity{name: c.Name, Token: "used",
			Reinstalled: reinstalled}
		made, err := b.prepare(t.Context(), Plan{Join: "used", Reinstalled: reinstalled, Virtual: new(string),
			Shares: new(bool)}, c)
		if err != nil || (made.Proxmox == "") != reinstalled || b.isReinstalled() != reinstalled {
			t.Errorf("reinstalled is %v: %q, %v", reinstalled, made.Proxmox, err)
		}
	}
}
