package health

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/whatif"
	"github.com/pmsapp/pmsapp/replication/controller"
)

func TestHeadlineCountsNoCopyInMemory(t *testing.T) {
	s := newSite()
	s.volume("vm1", InSync, InSync)
	s.pool(1).IsInMemory = true

	got := s.judged(t, "a pool in memory")
	if got.Safety != AtRisk || !strings.Contains(got.Text, "copies that are in memory") {
		t.Errorf("expected the risk of the copy in memory, got %q", got.Text)
	}
}

func TestHostThatItsSecretKeepsOutHasAWarning(t *testing.T) {
	for name, c := range map[string]struct {
		initiator  string
		age        time.Duration
		hasSession bool
		want       bool
	}{
		"it is cut off":     {"iqn.ESX1", time.Minute, false, true},
		"it has come back":  {"iqn.esx1", time.Minute, true, false},
		"it has given up":   {"iqn.esx1", time.Hour, false, false},
		"it is no host yet": {"iqn.other", time.Minute, false, false},
	} {
		s := newSite()
		s.State.Hosts = map[string]catalog.Host{"esx1": {Name: "esx1", IQNs: []string{"iqn.esx1"}, CHAPUser: "esx1"}}

		args := event.Args{Case: event.WrongSecret, Name: c.initiator, Address: "192.0.2.7"}
		s.State.Events = []catalog.Event{{Kind: string(event.LoginRefused), Time: s.Now.Add(-c.age),
			Args: args.Encode()}}

		if c.hasSession {
			s.HostPaths = []whatif.Path{{Host: "esx1"}}
		}

		if got := outdatedSecrets(s.facts()); (len(got) > 0) != c.want {
			t.Errorf("%s: expected a warning: %t; got %v", name, c.want, got)
		}
	}
}

func TestHostThatHasLoggedInSinceItsRefusalHasNoWarning(t *testing.T) {
	for lastSeen, want := range map[time.Duration]bool{2 * time.Minute: true, time.Second: false} {
		s := newSite()
		s.State.Hosts = map[string]catalog.Host{"esx1": {Name: "esx1", IQNs: []string{"iqn.esx1"}, CHAPUser: "esx1"}}

		args := event.Args{Case: event.WrongSecret, Name: "iqn.esx1", Address: "192.0.2.7"}
		s.State.Events = []catalog.Event{{Kind: string(event.LoginRefused), Time: s.Now.Add(-time.Minute),
			Args: args.Encode()}}
		s.HostsSeen = map[string]time.Time{"esx1": s.Now.Add(-lastSeen)}

		if got := outdatedSecrets(s.facts()); (len(got) > 0) != want {
			t.Errorf("seen %v ago: expected a warning: %t; got %v", lastSeen, want, got)
		}
	}
}

func TestStuckResyncKnowsThatTheDiskIsBeingReplaced(t *testing.T) {
	s := newSite()
	v := s.volume("vm1", InSync)
	s.State.Removals = []catalog.Removal{{Node: s.node(1).ID, Pool: s.pool(1).ID, Replace: true}}
	s.Controller.Volumes = []controller.VolumeStatus{{Volume: v.ID,
		SyncProblems: []controller.SyncProblem{{Node: s.node(1).ID, Cause: controller.CauseDisk}}}}

	got := resyncsStuck(s.facts())
	if !slices.ContainsFunc(got, func(w warning.Warning) bool { return strings.Contains(w.Text, "has begun") }) {
		t.Errorf("expected the advice to wait for the replacement, got %v", got)
	}
}

func TestNodeThatIsAliveIsNotCalledOffline(t *testing.T) {
	for want, s := range map[string]*scene{
		"Node b does not answer.": mirrored("a b w").node("b", func(n *Node) { n.IsSilent = true }),
		"Node b is offline.":      mirrored("a b w").are("b", Dead),
	} {
		f := s.facts()

		if h := f.Judge(Warnings(f)); !strings.HasPrefix(h.Text, want) {
			t.Errorf("expected a headline that begins with %q, got %q", want, h.Text)
		}
	}
}

func TestHeadlineReportsThatHostsAreLockedOutOfHeldVolumes(t *testing.T) {
	s := newSite()
	s.volume("vm1", InSync, InSync)

	v, _ := s.State.VolumeNamed("vm1")
	v.Demoted = true
	s.State.Volumes[v.ID] = v

	got := s.facts().Judge([]warning.Warning{
		warning.SiteSuspended.About(warning.Cluster(), warning.Suspension{Role: "unconfirmed"})})
	if got.Safety != Stopped || got.Claim != HasStopped || !strings.Contains(got.Text, "locked out") {
		t.Errorf("expected a stop in which hosts are locked out, got %q with the claim %v", got.Text, got.Claim)
	}
}
