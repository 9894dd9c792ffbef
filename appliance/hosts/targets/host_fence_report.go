package targets

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/target"
)

// The catalog knows neither who has had a volume's own target, nor whether only one path of a host is barred. So each
// node reports whom it bars, for `status`.

const (
	// barredLoginAge is how long a refused login is reported. Its host may have been switched off since.
	barredLoginAge = time.Hour
	// maxBarredLogins bounds Registry.barredLogins.
	maxBarredLogins = 1024
)

// barredLogin is an initiator whose login was refused, because it has not opened this version of the disk.
type barredLogin struct {
	diskVersion
	initiator string // in lower case
}

// lastRefusal says when a barredLogin was refused last, and how many of its initiator's ports had opened the disk then.
type lastRefusal struct {
	at      time.Time
	openers int
}

// noteBarredLogin records a login that was refused with errFormerDisk. The caller holds mu.
func (r *Registry) noteBarredLogin(l target.Login, w *view) {
	key := barredLogin{r.units[w.owner.volume].version(), strings.ToLower(l.Initiator)}

	if _, isKnown := r.barredLogins[key]; isKnown || len(r.barredLogins) < maxBarredLogins {
		r.barredLogins[key] = lastRefusal{r.now(), countPorts(w.openers, key.initiator)}
	}
}

func countPorts(openers []Opener, initiator string) (n int) {
	for _, o := range openers {
		if o.Initiator == initiator {
			n++
		}
	}

	return n
}

// isStillBarred reports whether a refused login is recent, and its initiator has not opened the disk since, at any
// node. The caller holds mu.
func (r *Registry) isStillBarred(b barredLogin, last lastRefusal) bool {
	u := r.units[b.disk]
	if u == nil || u.version() != b.diskVersion || !r.isExported(u) || r.now().Sub(last.at) >= barredLoginAge {
		return false
	}

	return countPorts(r.views[viewKey{target: u.target()}].openers, b.initiator) <= last.openers
}

// BarredInitiators returns the initiators that get no I/O at this node because they may have a former disk, by the id
// of the volume or snapshot. Each list is sorted.
func (r *Registry) BarredInitiators() map[ids.Volume][]string {
	r.mu.Lock()
	defer r.mu.Unlock()

	all := map[ids.Volume][]string{}

	maps.DeleteFunc(r.barredLogins, func(b barredLogin, last lastRefusal) bool { return !r.isStillBarred(b, last) })
	for b := range r.barredLogins {
		all[b.disk] = append(all[b.disk], b.initiator)
	}

	for _, w := range r.views {
		for s := range w.sessions {
			for _, c := range s.staleChecks() {
				all[c.disk] = append(all[c.disk], strings.ToLower(s.login.Initiator))
			}
		}
	}

	for disk, initiators := range all {
		slices.Sort(initiators)
		all[disk] = slices.Compact(initiators)
	}

	return all
}

// staleChecks returns the checks of the LUNs from which the session is barred.
func (s *session) staleChecks() (failed []*diskCheck) {
	if all := s.checks.Load(); all != nil {
		for _, c := range *all {
			if c.is(stale) {
				failed = append(failed, c)
			}
		}
	}

	return failed
}
