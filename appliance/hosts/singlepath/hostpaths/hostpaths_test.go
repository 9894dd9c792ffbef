package hostpaths

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/hosts/singlepath"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/nfs"
)

var (
	nodeA, nodeB = ids.Node{'a'}, ids.Node{'b'}
	volume       = ids.Volume{1}
	virtual      = netip.MustParseAddrPort("192.0.2.10:3260")
	session      = api.Session{Initiator: "host", Target: targets.TargetName("v"), Since: time.Unix(1e9, 0)}
)

type sessionsByNode = map[ids.Node][]api.Session

// surveyOf returns a survey of the leader a and the follower b, which export one volume.
func surveyOf(paths string, sessions sessionsByNode) Survey {
	st := catalog.Empty()
	st.Nodes = map[ids.Node]catalog.Node{nodeA: {ID: nodeA, Name: "a"}, nodeB: {ID: nodeB, Name: "b"}}
	st.Volumes = map[ids.Volume]catalog.Volume{volume: {ID: volume, Name: "v"}}
	st.Exports = map[ids.Volume]catalog.Export{volume: {Paths: paths}}

	return Survey{State: st, Leader: nodeA, Virtual: []netip.AddrPort{virtual}, Reports: map[ids.Node]Report{},
		Sessions: singlepath.PathsOf(st, sessions)}
}

func expectPaths(t *testing.T, situation string, tracker *Tracker, s Survey, want string) {
	t.Helper()

	var all []string
	for _, p := range tracker.Paths(s) {
		nodes := slices.Sorted(slices.Values(p.Nodes))
		all = append(all, fmt.Sprintf("%s %v", p.Kind, nodes))
	}

	if got := strings.Join(all, ", "); got != want {
		t.Errorf("%s: expected the paths %q, got %q", situation, want, got)
	}
}

func TestSessionsOfAHostFormOnePath(t *testing.T) {
	relayed := session
	relayed.Moving, relayed.Relay = true, "a"

	for name, c := range map[string]struct {
		sessions sessionsByNode
		want     string
	}{
		"two sessions at one node":    {sessionsByNode{nodeA: {session, session}, nodeB: nil}, "sessions [a]"},
		"multipath":                   {sessionsByNode{nodeA: {session}, nodeB: {session}}, "sessions [a b]"},
		"a node has not answered":     {sessionsByNode{nodeA: {session}}, "sessions [a b]"},
		"the leader relays a session": {sessionsByNode{nodeA: nil, nodeB: {relayed}}, "floating [a]"},
	} {
		expectPaths(t, name, &Tracker{}, surveyOf(catalog.PathsNodes, c.sessions), c.want)
	}
}

func TestNodeThatDoesNotAnswerKeepsItsLastState(t *testing.T) {
	var tracker Tracker

	for _, step := range []struct {
		situation string
		sessions  sessionsByNode
		want      string
	}{
		{"b has no session", sessionsByNode{nodeA: {session}, nodeB: nil}, "sessions [a]"},
		{"b is silent", sessionsByNode{nodeA: {session}}, "sessions [a]"},
		{"b has a session", sessionsByNode{nodeA: {session}, nodeB: {session}}, "sessions [a b]"},
		{"b is silent again", sessionsByNode{nodeA: {session}}, "sessions [a b]"},
	} {
		expectPaths(t, step.situation, &tracker, surveyOf(catalog.PathsNodes, step.sessions), step.want)
	}
}

func TestRedirectionCountsOnlyForTheSessionThatItLedTo(t *testing.T) {
	var tracker Tracker

	report := Report{Redirects: []targets.Redirect{{Initiator: "host", Target: session.Target, At: session.Since}}}
	s := surveyOf(catalog.PathsRedirect, sessionsByNode{nodeA: {session}})
	s.Reports[nodeB] = report
	expectPaths(t, "b has redirected the login", &tracker, s, "redirect [b]")

	clear(s.Reports)
	expectPaths(t, "b has restarted", &tracker, s, "redirect [b]")

	later := session
	later.Since = later.Since.Add(time.Minute)
	s = surveyOf(catalog.PathsRedirect, sessionsByNode{nodeA: {later}})
	s.Reports[nodeB] = report
	expectPaths(t, "the host has logged in directly since", &tracker, s, "redirect [a]")
}

func TestMountCountsUntilItsClientHasMovedOn(t *testing.T) {
	type mounts = []nfs.MountUse

	floating := nfs.MountUse{Share: volume, Server: virtual.Addr(), Connected: true}
	closed := nfs.MountUse{Share: volume, Server: netip.MustParseAddr("192.0.2.1"), Idle: time.Second}
	open, old := closed, closed
	open.Connected, old.Idle = true, time.Hour

	for name, c := range map[string]struct {
		atLeader, atFollower mounts
		want                 string
	}{
		"idle at the leader's address":         {mounts{old}, nil, "mount [a]"},
		"mounted again at the virtual address": {mounts{closed, floating}, nil, "floating [a]"},
		"mounted at both addresses":            {mounts{open, floating}, nil, "floating [a], mount [a]"},
		"calling a follower":                   {nil, mounts{closed}, "mount [b]"},
		"moved away from a follower":           {mounts{floating}, mounts{closed}, "floating [a]"},
		"left from when the follower led":      {nil, mounts{old, floating}, ""},
	} {
		s := surveyOf("", nil)
		s.Reports = map[ids.Node]Report{nodeA: {Mounts: c.atLeader}, nodeB: {Mounts: c.atFollower}}
		expectPaths(t, name, &Tracker{}, s, c.want)
	}
}
