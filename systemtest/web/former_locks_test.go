package web

import (
	"testing"

	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
	"github.com/pmsapp/pmsapp/internal/xdr"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

func TestPageFreesOnlyTheLocksFromBeforeARestart(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts daemons and a browser")
	}

	c := testsite.New(t, testsite.Options{Nodes: 1, NFS: true})
	c.Run("share create images --size 16M --replicas 1")
	c.Run("share export images --client 127.0.0.0/8 --squash none --insecure")

	client := nfsclient.New(nfsclient.Dial(c.Nodes[0].Config.Address.NFS))
	defer client.Close()

	top, _, err := client.Mount(c.Ctx, "/images")
	c.Must(err)

	lock := func(name string, state uint32) {
		f, err := client.Create(c.Ctx, nfs3.CreateArgs{Where: nfs3.DirOp{Dir: top, Name: name}, How: nfs3.Unchecked})
		c.Must(err)

		const nlm, version, procedure = 100021, 4, 2

		c.Succeeds(client.RPC().Call(c.Ctx, nlm, version, procedure, exclusiveLock(f.File, state), nil))
	}

	lock("old.qcow2", 3)
	lock("new.qcow2", 5)
	lock("old.qcow2", 5)

	b := open(t)
	b.logIn(c.Cluster, 0)
	b.press("Shares")
	b.press("images")
	b.sees("from before its restart")
	b.look("former locks")
	b.press("Free the former locks…")
	b.press("Free the former locks")
	b.until("the end of the mark", `!document.body.textContent.includes('from before its restart')`)

	left, err := c.Client().ShareLocks(c.Ctx, "images")
	if err != nil || len(left) != 1 || left[0].File != "/new.qcow2" {
		t.Errorf("expected only the lock from after the restart to stay, got %+v (%v)", left, err)
	}
}

// exclusiveLock writes the arguments of NLM's LOCK for a whole file. Each boot of the host uses another process.
func exclusiveLock(file nfs3.Handle, state uint32) func(*xdr.Encoder) {
	return func(e *xdr.Encoder) {
		e.String("cookie")
		e.Bool(false) // It does not wait.
		e.Bool(true)
		e.String("kvm1")
		e.Opaque(file)
		e.String("owner")
		e.Uint32(state) // the process
		e.Uint64(0)
		e.Uint64(0)
		e.Bool(false) // It reclaims nothing.
		e.Uint32(state)
	}
}
