package web

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

func TestPoolAtItsSizeHasAButtonThatRaisesIt(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a daemon and a browser")
	}

	c := program.Cluster(t, local.Config{Binary: program.Build(t), Nodes: 1, Change: func(_ int, c *config.Config) {
		c.PoolSizes = map[string]string{c.Pools[0]: "64M"}
	}})
	b := open(t)
	b.logIn(c, 0)
	b.poolsKnown(c)
	b.call("POST", "/v1/volumes", `{"name":"vm1","size":67108864,"replicas":1}`)

	filler := filepath.Join(c.Nodes[0].Config.Pools[0], "filler")
	if err := os.WriteFile(filler, make([]byte, 62<<20), 0o600); err != nil {
		t.Fatal(err)
	}

	b.sees("is full")
	b.press("Nodes and pools")
	b.sees("it stops at its size of 64 MiB")
	b.look("pool at its size")
	b.press("Change the size or the reserve…")
	b.sees("The pool sizes itself")
	b.types("Size", "256M")
	b.look("pool size")
	b.submit()
	b.until("the end of the warning", `!document.body.innerText.includes('it stops at its size')`)
}
