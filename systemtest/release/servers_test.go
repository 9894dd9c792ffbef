package release

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// delegatedVolume is a volume under load that the old program has made, and whose host uses the portals of all nodes.
// So any storage node could serve it.
type delegatedVolume struct {
	*load
	c *testsite.Site
}

func newDelegatedVolume(t *testing.T, c *testsite.Site) delegatedVolume {
	t.Helper()
	c.CreateVolume(api.NewVolume{Name: "beside", Size: 16 << 20, Replicas: 2})
	c.Export(api.NewLUN{Volume: "beside", Paths: "nodes"})
	return delegatedVolume{startLoad(t, c, "beside", iscsi.Credentials{}), c}
}

// follower returns a storage node that does not lead.
func (b delegatedVolume) follower(t *testing.T) *local.Node {
	t.Helper()
	if waitHealthy(b.c).Leader == b.c.Nodes[0].Name {
		return b.c.Nodes[1]
	}
	return b.c.Nodes[0]
}

// volume returns the volume as the status shows it.
func (b delegatedVolume) volume(st api.Status) api.Volume {
	if i := slices.IndexFunc(st.Volumes, func(v api.Volume) bool { return v.Name == "beside" }); i >= 0 {
		return st.Volumes[i]
	}
	return api.Volume{}
}

// set runs `volume set --server`. It does so again if the answer says that there was an election.
func (b delegatedVolume) set(t *testing.T, bin string, to *local.Node) (out string, err error) {
	t.Helper()
	if err := local.Wait(t.Context(), "a leader to answer", 2*time.Minute, func(context.Context) (bool, error) {
		out, err = command(bin, b.c, "", "volume", "set", "beside", "--server", to.Name)
		return err == nil || !strings.Contains(out, "in a few seconds"), nil
	}); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return out, err
}

// moves gives the volume to the node that does not lead, and checks that the host goes on there.
func (b delegatedVolume) moves(t *testing.T, bin string) {
	t.Helper()
	to := b.follower(t)
	// The load uses one path at a time, and a volume moves only to a node at which its host has a session.
	s, err := initiator.Dial(t.Context(), initiator.Config{Portal: to.Config.Address.Portal, Initiator: loadHost,
		Target: targets.TargetName("beside"), Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close(); <-s.Done() })
	if out, err := b.set(t, bin, to); err != nil {
		t.Fatalf("volume set --server: %v: %s", err, out)
	}
	if _, err := b.c.WaitStatus(t.Context(), to.Name+" to serve", 2*time.Minute, func(st api.Status) bool {
		return b.volume(st).Served && b.volume(st).ServedBy == to.Name
	}); err != nil {
		t.Fatal(err)
	}
	b.waitForProgress(t)
}
