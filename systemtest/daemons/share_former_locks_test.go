package daemons

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
	"github.com/pmsapp/pmsapp/internal/xdr"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// TestRestartedHostGetsItsLocksBack: a host restarts twice without announcing it, and follows each advice once.
func TestRestartedHostGetsItsLocksBack(t *testing.T) {
	t.Parallel()

	c := testsite.New(t, testsite.Options{Nodes: 1, NFS: true})
	c.Run("share create images --size 16M --replicas 1")
	c.Run("share export images --client 127.0.0.0/8 --squash none --insecure --yes")

	client := nfsclient.New(nfsclient.Dial(c.Nodes[0].Config.Address.NFS))
	defer client.Close()

	top, _, err := client.Mount(c.Ctx, "/images")
	c.Must(err)

	locks := func(name string, state, want uint32) {
		t.Helper()

		f, err := client.Create(c.Ctx, nfs3.CreateArgs{Where: nfs3.DirOp{Dir: top, Name: name}, How: nfs3.Unchecked})
		c.Must(err)

		got, err := nlmWithState(c.Ctx, client, nlmCall{proc: nlmLock, host: "kvm1", file: f.File, state: state})
		if err != nil || got != want {
			t.Fatalf("%s with the state %d: expected the status %d, got %d (%v)", name, state, want, got, err)
		}
	}
	awaitWarning := func(want bool) {
		t.Helper()
		c.AwaitStatus("the warning to change", func(st api.Status) bool {
			return testsite.HasAlert(st, "former-locks") == want
		})
	}

	locks("vm1", 3, nlmGranted)
	locks("vm2", 5, nlmGranted)
	c.Refuses("from before a restart", "share unlock images --client kvm1 --before-restart --yes")

	locks("vm1", 5, nlmDenied)
	awaitWarning(true)

	if out := c.Run("share locks images"); strings.Count(out, "before the client's restart") != 1 {
		t.Errorf("expected one marked lock, got:\n%s", out)
	}

	c.Refuses("--before-restart", "share unlock images --client kvm1 --yes")
	c.Refuses("has restarted", "share unlock images --client kvm1 --before-restart --accept widens-access")
	c.Run("share unlock images --client kvm1 --before-restart --yes")
	awaitWarning(false)

	left, err := c.Client().ShareLocks(c.Ctx, "images")
	if err != nil || len(left) != 1 || left[0].File != "/vm2" {
		t.Errorf("expected the lock from after the restart to stay, got %+v (%v)", left, err)
	}

	locks("vm1", 5, nlmGranted)
	locks("vm1", 7, nlmDenied)
	awaitWarning(true)

	const nsm, notify = 100024, 6 // This is the call that sm-notify -f makes.

	c.Succeeds(client.RPC().Call(c.Ctx, nsm, 1, notify, func(e *xdr.Encoder) {
		e.String("kvm1")
		e.Uint32(7)
	}, nil))
	awaitWarning(false)
	locks("vm1", 7, nlmGranted)
}
