package singlepath

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/looptest"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/target"
)

var (
	leader, server = ids.Node{1}, ids.Node{2}
	volume         = ids.Volume{1}
)

// servedBy returns a catalog in which an admin wants server to serve the exported volume, and a node does.
func servedBy(n ids.Node) *catalog.State {
	v := catalog.Volume{ID: volume, Name: "v", Server: server, LastServed: 1}
	if n != leader {
		v.ServedBy = n
	}
	return &catalog.State{Epoch: 1, Leader: leader, Volumes: map[ids.Volume]catalog.Volume{volume: v},
		Exports: map[ids.Volume]catalog.Export{volume: {Volume: volume, Paths: catalog.PathsNodes}}}
}

func sessionsOf(initiators ...string) []api.Session {
	all := []api.Session{}
	for _, name := range initiators {
		all = append(all, api.Session{Initiator: name, Target: targets.TargetName("v")})
	}
	return all
}

// TestPostponer sends one command of the host "a" to the leader's unit, and sees what becomes of it, and when.
func TestPostponer(t *testing.T) {
	const virtual, own = targets.VirtualGroup, 1
	const executed, refused, dropped, waits = "executed", "NOT READY", "dropped", "waits"
	a, both, none := []string{"a"}, []string{"a", "b"}, []string{}
	for _, c := range []struct {
		name               string
		group              uint16
		atLeader, atServer []string      // the hosts with sessions; nil: the node does not answer
		logsIn             time.Duration // when "a" logs in at the server; 0: never
		follows, isStuck   bool          // this node does not lead; the controller cannot move the volume
		want               string
		after              time.Duration
	}{
		{name: "one path", group: virtual, atLeader: a, atServer: none, want: executed, after: loginGrace +
			surveyInterval},
		{name: "one path to the own portal", group: own, atLeader: a, atServer: none, want: executed,
			after: loginGrace + surveyInterval},
		{name: "multipath", group: own, atLeader: a, atServer: a, want: refused},
		{name: "multipath with the virtual address", group: virtual, atLeader: a, atServer: a, want: refused},
		{name: "multipath that logs in", group: own, atLeader: a, atServer: none, logsIn: 450 * time.Millisecond,
			want: refused, after: 5 * surveyInterval},
		{name: "another host has both paths", group: virtual, atLeader: both, atServer: []string{"b"}, want: executed,
			after: loginGrace + surveyInterval},
		{name: "another host needs the server", group: virtual, atLeader: a, atServer: []string{"b"}, want: waits},
		{name: "the same at the own portal", group: own, atLeader: a, atServer: []string{"b"}, want: refused},
		{name: "a silent server", group: virtual, atLeader: a, want: executed, after: surveyTimeout + surveyInterval},
		{name: "a silent server, at the own portal", group: own, atLeader: a, want: refused, after: surveyTimeout},
		{name: "no move", group: virtual, atLeader: a, atServer: none, isStuck: true, want: waits},
		{name: "no move, at the own portal", group: own, atLeader: a, atServer: none, isStuck: true, want: refused,
			after: maxPortalWait},
		{name: "a former leader", group: virtual, follows: true, want: dropped},
		{name: "a node that does not lead", group: own, follows: true, want: refused},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			var mu sync.Mutex
			st := servedBy(server)
			state := func() *catalog.State { mu.Lock(); defer mu.Unlock(); return st }
			k := New(Config{Self: leader, State: state, Leads: func() bool { return !c.follows },
				Survey: func(context.Context) Paths {
					sessions := map[ids.Node][]api.Session{leader: sessionsOf(c.atLeader...)}
					if c.logsIn > 0 && time.Since(began) >= c.logsIn {
						sessions[server] = sessionsOf("a")
					} else if c.atServer != nil {
						sessions[server] = sessionsOf(c.atServer...)
					}
					return PathsOf(state(), sessions)
				},
				Recall: func(ids.Volume) {
					mu.Lock()
					defer mu.Unlock()
					if !c.isStuck {
						st = servedBy(leader)
					}
				}})
			go looptest.Run(t.Context(), k.Loops())
			outcome := make(chan string, 1)
			l := target.Login{Initiator: "A", Group: c.group, Drop: func(error) { outcome <- dropped }}
			l.Ping = func() uint32 { // as the unit does it
				if state().Volumes[volume].ServedBy.IsZero() {
					outcome <- executed
				} else if !k.Postpones(volume, l) {
					outcome <- refused
				}
				return 0
			}
			l.Ping()
			got, after := waits, time.Duration(0)
			select {
			case got = <-outcome:
				after = time.Since(began)
			case <-time.After(time.Minute):
			}
			if got != c.want || after != c.after {
				t.Errorf("%s: %s after %v, want %s after %v", c.name, got, after, c.want, c.after)
			}
		})
	}
}

// TestWithout: a host that was added counts as one, whichever of its initiators has a session, and only for the volumes
// that are mapped to it. A node that verifies LUNs is no host.
func TestWithout(t *testing.T) {
	st, mapped := servedBy(server), ids.Volume{2}
	st.Hosts = map[string]catalog.Host{"esx1": {Name: "esx1", IQNs: []string{"one", "two"}},
		"esx2": {Name: "esx2", IQNs: []string{"three"}}}
	st.Maps = map[ids.Volume][]catalog.Mapping{mapped: {{Host: "esx1"}}}
	common := targets.CommonName(st.Cluster)
	sessions := map[ids.Node][]api.Session{server: {{Initiator: "two", Target: common}},
		leader: append(sessionsOf("qemu", "one", targets.VerifierName(leader)),
			api.Session{Initiator: "one", Target: common}, api.Session{Initiator: "three", Target: common})}
	p := PathsOf(st, sessions)
	if got := p.HostsWithoutSession(volume, server); !slices.Equal(got, []string{"esx1", "qemu"}) {
		t.Errorf("the exported volume: %q", got)
	}
	if got := p.HostsWithoutSession(mapped, server); len(got) > 0 {
		t.Errorf("the mapped volume: %q", got)
	}
	if got := p.HostsWithoutSession(volume, ids.Node{3}); len(got) > 0 {
		t.Errorf("a node that has not answered: %q", got)
	}
}
