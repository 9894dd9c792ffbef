// Package hostpaths works out by which paths hosts really reach their volumes, from the sessions, redirections and
// mounts that the nodes report. Package whatif judges the result ("Paths" in its DESIGN.md).
package hostpaths

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/hosts/singlepath"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/whatif"
	"github.com/pmsapp/pmsapp/nfs"
)

// ReportMethod is the RPC that returns a node's Report.
const ReportMethod cluster.Method[struct{}, Report] = "host-paths"

// redirectWindow is how far a redirection and the session that it led to may be apart, by the clocks of two nodes.
const redirectWindow = 10 * time.Second

// Report is what a node knows of the paths of hosts, besides their sessions.
type Report struct {
	Mounts    []nfs.MountUse     `json:"mounts,omitempty"`
	Redirects []targets.Redirect `json:"redirects,omitempty"`
}

// Survey is what the leader has learned from the nodes.
type Survey struct {
	State    *catalog.State
	Leader   ids.Node
	Virtual  []netip.AddrPort // the virtual address, and the former one during a change
	Sessions singlepath.Paths
	Reports  map[ids.Node]Report
}

type login struct{ initiator, target string }

// redirection says which node has sent a login elsewhere, and when.
type redirection struct {
	by ids.Node
	at time.Time
}

// Tracker turns surveys into paths. Its zero value is ready, and it is safe for concurrent use.
type Tracker struct {
	mu sync.Mutex // guards the fields below
	// redirected has the redirections of the present sessions. The node that made one forgets it at its restart.
	redirected map[login]redirection
	// connected has the nodes at which each host had sessions, by the last survey.
	connected map[volumeOfHost][]string
}

type volumeOfHost struct {
	volume ids.Volume
	host   string
}

// Paths returns the paths of all hosts, sorted by host and volume.
func (t *Tracker) Paths(s Survey) []whatif.Path {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.redirected = s.redirections(t.redirected)

	all := s.mountPaths()
	connected := map[volumeOfHost][]string{}

	for use := range s.Sessions.Uses() {
		key := volumeOfHost{use.Volume, use.Host}

		path := s.sessionPath(use, t.redirected, t.connected[key])
		if path.Kind == whatif.PathSessions {
			connected[key] = path.Nodes
		}

		all = append(all, s.withRefusals(use, path))
	}

	t.connected = connected

	slices.SortFunc(all, func(a, b whatif.Path) int {
		return cmp.Or(cmp.Compare(a.Host, b.Host), cmp.Compare(a.Volume, b.Volume), cmp.Compare(a.Kind, b.Kind))
	})

	return all
}

func loginOf(s api.Session) login {
	return login{strings.ToLower(s.Initiator), strings.ToLower(s.Target)}
}

// redirections returns the redirections that have led to the present sessions. They may be reported, or known before.
func (s Survey) redirections(known map[login]redirection) map[login]redirection {
	reported := map[login]redirection{}
	for node, report := range s.Reports {
		for _, r := range report.Redirects {
			if key := (login{r.Initiator, r.Target}); r.At.After(reported[key].at) {
				reported[key] = redirection{by: node, at: r.At}
			}
		}
	}

	present := map[login]redirection{}
	for use := range s.Sessions.Uses() {
		for _, session := range use.Sessions {
			key := loginOf(*session.Session)
			for _, r := range []redirection{known[key], reported[key]} {
				if !r.by.IsZero() && session.Since.Sub(r.at).Abs() <= redirectWindow {
					present[key] = r
				}
			}
		}
	}

	return present
}

// sessionPath returns the path that the sessions of one host give it to one volume. The parameter before has the
// nodes of that path by the last survey, or nil.
func (s Survey) sessionPath(use singlepath.Use, redirected map[login]redirection, before []string) whatif.Path {
	v := s.State.Volumes[use.Volume]
	path := whatif.Path{Host: use.Host, Volume: v.Name, Server: s.State.Nodes[s.State.ServerOf(v)].Name,
		Kind: whatif.PathSessions}

	for _, session := range use.Sessions {
		if session.OutdatedSecret {
			path.Outdated = append(path.Outdated, s.State.NodeName(session.At))
		}
	}

	access := s.Sessions.Access(use.Volume, use.Host)

	for _, session := range use.Sessions {
		if session.Moving && !access.Counts(session) {
			continue
		}

		if session.Moving {
			path.Kind, path.Nodes = whatif.PathFloating, []string{s.State.NodeName(session.At)}
			if relay, isRelayed := s.State.NodeLike(session.Relay); session.Relay != "" && isRelayed {
				path.Nodes[0] = relay.Name
			}

			return path
		}

		path.Nodes = append(path.Nodes, s.State.NodeName(cmp.Or(redirected[loginOf(*session.Session)].by, session.At)))
	}

	if IsRedirected(s.State, use.Volume, use.Host) {
		path.Kind = whatif.PathRedirect
		return path
	}

	// A slow answer must neither raise an alarm nor end one, so a node that has not reported keeps its last state.
	hasSession := path.Nodes
	path.Nodes = nil

	for id, n := range s.State.Nodes {
		lackedBefore := before != nil && !slices.Contains(before, n.Name)
		isKept := !lackedBefore || slices.Contains(hasSession, n.Name)

		if isKept && !s.Sessions.LacksSession(use.Volume, use.Host, id) {
			path.Nodes = append(path.Nodes, n.Name)
		}
	}

	return path
}

// withRefusals adds to a path the nodes at which the volume's reservation would refuse the host.
func (s Survey) withRefusals(use singlepath.Use, path whatif.Path) whatif.Path {
	if path.Kind == whatif.PathFloating { // The nexus is the same at each node.
		return path
	}

	access := s.Sessions.Access(use.Volume, use.Host)

	for n, node := range s.State.Nodes {
		isRefused := false

		switch {
		case path.Kind == whatif.PathSessions && !slices.Contains(path.Nodes, node.Name): // It lacks a session first.
		case path.Kind == whatif.PathSessions && !s.Sessions.HasResponded(n):
			isRefused = access.RefusesAnyAt(n)
		default:
			isRefused = access.RefusesAt(n)
		}

		if isRefused {
			path.Refusing = append(path.Refusing, node.Name)
			path.IsReservedForOnePath = access.AdmitsOnePath()
		}
	}

	return path
}

// IsRedirected tells whether the nodes send a host's logins for a volume to its server.
func IsRedirected(st *catalog.State, volume ids.Volume, host string) bool {
	if rule, isExported := catalog.RuleFor(st.TargetRules(volume), host); isExported {
		return rule.Paths == catalog.PathsRedirect
	}

	return st.Hosts[host].Paths == catalog.PathsRedirect
}

// EndsRedirects tells whether a change may end the redirection of some logins. The paths of an export override those of
// its hosts.
func EndsRedirects(before, after *catalog.State) bool {
	for id, export := range after.Exports {
		was, existed := before.Exports[id]
		if existed && was.Paths != export.Paths && export.Paths != catalog.PathsRedirect {
			return true
		}
	}

	for name, host := range after.Hosts {
		if before.Hosts[name].Paths == catalog.PathsRedirect && host.Paths != catalog.PathsRedirect {
			return true
		}
	}

	return false
}

// NeedsReports tells whether a node can have anything to report: a share is exported, or logins are redirected.
func NeedsReports(st *catalog.State) bool {
	for _, export := range st.Exports {
		if export.Paths == catalog.PathsRedirect {
			return true
		}
	}

	for _, host := range st.Hosts {
		if host.Paths == catalog.PathsRedirect {
			return true
		}
	}

	return len(st.Shares) > 0
}
