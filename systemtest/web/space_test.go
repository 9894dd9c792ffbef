package web

import (
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

// TestSpacePage changes the settings for space and the limits of a token, and keeps a scratch volume. It renames
// the volume out of its token and its schedule, names classes, and makes a share for one group.
func TestSpacePage(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a daemon and a browser")
	}
	c := program.Cluster(t, local.Config{Binary: program.Build(t), Nodes: 1, NFS: true})
	b := open(t)
	b.logIn(c, 0)
	b.poolsKnown(c)
	b.call("POST", "/v1/access", `{"name":"pms","role":"plugin","prefix":"pms-"}`)
	b.call("POST", "/v1/hosts", `{"name":"h1","iqns":["iqn.2026-11.example:h1"]}`)
	b.call("POST", "/v1/volumes", `{"name":"pms-a","size":67108864,"replicas":1,"scratch":true}`)

	b.press("Settings")
	b.tab("Space")
	b.sees("may add up to 2 times its size", "The trash keeps its volumes")
	b.press("Change the settings for space…")
	b.types("Limit of over-subscription", "3.5")
	b.types("When a pool is almost full", "gives-way")
	b.submit()
	b.sees("may add up to 3.5 times its size", "The oldest volumes in the trash are purged early")
	b.tab("Users")
	b.press("Limits…")
	b.types("Quota", "1G")
	b.types("Hosts", "h1")
	b.submit()
	b.sees("64 MiB of a quota of 1 GiB; hosts: h1")
	b.until("the end of the dialog", `!document.querySelector('dialog')`)
	b.look("space")
	if all, err := c.Client().Tokens(t.Context()); !slices.ContainsFunc(all, func(a api.Access) bool {
		return a.Quota == 1<<30
	}) {
		t.Error(all, err)
	}

	b.press("Volumes")
	b.press("pms-a")
	b.sees("it does not go to the trash")
	b.press("Keep…")
	b.press("Keep")
	b.until("an ordinary volume", `!document.body.innerText.includes('Scratch')`)

	b.call("POST", "/v1/schedules", `{"name":"daily","volumes":["pms-a"],"every_seconds":86400,"keep_last":1}`)
	b.chooses("pms-a", "Rename…")
	b.types("New name", "other")

	// The default schedule keeps more than this one, so only the token is harmed.
	b.meetsHarm("Rename", "Token pms cannot use other")
	b.look("rename")
	b.declinesHarm()
	b.press("Rename")
	b.sees("a setting cannot work", "because no volume is named pms-a")
	b.look("doubt")
	b.closes("Close")

	b.press("Nodes and pools")
	b.chooses(c.Nodes[0].Config.Pools[0]+" of node1", "Change the class…")
	b.types("Class", "fast")
	b.submit()
	b.tab("Classes")
	b.until("the space of the class", `[...document.querySelectorAll('th[scope=row]')].some(e => e.innerText === 'fast')`)
	b.look("classes")
	b.press("Volumes")
	b.press("other")
	b.sees("any (on fast)")
	b.chooses("other", "Change the class…")
	b.types("Class", "fast")
	b.submit()
	b.until("a volume with a class", `[...document.querySelectorAll('dd')].some(e => e.innerText === 'fast')`)
	b.look("class of a volume")

	b.press("Shares")
	b.press("Create a share…")
	b.types("Name", "office")
	b.types("Size", "16M")
	b.types("Replicas", "1")
	b.types("Used by", "owner")
	b.types("Owner", "1000:100")
	b.look("new share")
	b.submit()
	b.sees("owner 1000:100, mode 2775")
	b.chooses("office", "Owner of the top folder…")
	if s, err := c.Client().Share(t.Context(), "office"); s.ShareOwner != (api.ShareOwner{Owner: "1000:100",
		Mode: "2775"}) {
		t.Error(s.ShareOwner, err)
	}
}
