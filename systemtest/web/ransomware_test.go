package web

import (
	"bytes"
	"path/filepath"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/systemtest/rig/loop"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

// attackUntilFull gives the new volume erp a locked snapshot of its clean data, and overwrites it until the pool is
// full.
func (b *browser) attackUntilFull(c *local.Cluster) {
	const size = 96

	b.call("POST", "/v1/volumes", `{"name":"erp","size":100663296,"replicas":1}`)
	b.call("POST", "/v1/luns", `{"volume":"erp","initiators":["iqn.2026-11.test:host"]}`)

	disk := host(b.t, c, "erp")
	defer disk.Close()

	fill := func(content string) (err error) {
		for at := int64(0); at < size && err == nil; at++ {
			err = disk.WriteAt(b.t.Context(), bytes.Repeat([]byte(content), 1<<20), at<<20)
		}

		return err
	}

	if err := fill("c"); err != nil {
		b.t.Fatal(err)
	}

	b.call("POST", "/v1/schedules",
		`{"name":"safe","volumes":["erp"],"every_seconds":86400,"keep_last":2,"lock_days":7}`)
	b.call("POST", "/v1/schedules/safe/run", `{}`)

	if err := fill("x"); err == nil {
		b.t.Fatal("expected the attack to fill the pool, but all its writes have succeeded")
	}
}

// showsInFirstWarning waits until the first warning of the page has some words.
func (b *browser) showsInFirstWarning(words string) {
	b.t.Helper()
	b.until("a warning with "+words, `document.querySelector('.warnings li').innerText.includes(%q)`, words)
}

func TestAttackLeadsOnEachPageAndItsGuideUndoesIt(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a daemon and a browser")
	}

	dir := t.TempDir()
	pool := loop.New(t, filepath.Join(dir, "disk"), filepath.Join(dir, "disk.image"), 160<<20)
	c := program.Cluster(t, local.Config{Binary: program.Build(t), Nodes: 1,
		Change: func(_ int, cfg *config.Config) { cfg.Pools = []string{pool.Path} }})

	b := open(t)
	b.waitLimit = 3 * wait
	b.logIn(c, 0)
	b.attackUntilFull(c)

	b.until("the attack in the headline", `document.querySelector('.verdict.bad').innerText.includes('Ransomware')`)
	b.sees("Hosts can write nothing new to erp", "a rollback frees space", "1 of 1 volume available")
	b.look("attack in the overview")

	b.press("Nodes and pools")
	b.showsInFirstWarning("full")
	b.look("full pool among the nodes")
	b.clicks("opening the pool", `document.querySelector('a.pool')`)
	b.sees("Provisioned")
	b.showsInFirstWarning("full")

	b.press("Volumes")
	b.until("a red row", `document.querySelector('tbody .badge.bad').innerText === 'unusual rewrite'`)
	b.press("erp")
	b.showsInFirstWarning("--discard-current")
	b.tab("Snapshots")
	b.sees("kept for a rollback")
	b.look("attacked volume")

	b.press("Check and recover…")
	b.press("The files are damaged")
	b.sees("the last one before")
	b.look("ransomware guide")
	b.clicks("choosing the snapshot", `document.querySelector('.picks .badge.good')`)
	b.sees("Clone…", "Export…")
	b.press("The snapshot is intact")

	b.press("Roll back…")
	b.ticks("Discard the current state and the newer snapshots")
	b.types("Type erp to confirm", "erp")
	b.press("Roll back")
	b.sees("is lost for good")
	b.closes("Roll back")

	b.press("Acknowledge…")
	b.closes("Acknowledge")
	b.sees("erp is rolled back.")

	got := make([]byte, 1<<20)
	if err := host(t, c, "erp").ReadAt(t.Context(), got, 0); err != nil || got[0] != 'c' {
		t.Errorf("expected the clean data, got %q and %v", got[0], err)
	}
}
