package standby

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// world is two sites and the line between them, in virtual time. One goroutine at a time changes it.
type world struct {
	ctx          context.Context
	rand         *rand.Rand
	office, home *simSite
	failures     []string

	faultIn    int // the number of steps until the fault strikes; 0: none does
	fault      faultKind
	isLineDown bool
	planted    plantedFault

	written      map[*simSite]map[ids.Volume]content // what the guests at each site have had acknowledged
	wasForced    bool                                // an admin has accepted that there may be two primaries
	adminDeletes bool                                // an admin deletes recovery points

	every          int64 // the seconds between two cuts; 0: interval
	quickBytes     int64 // for the leaders that are elected from now on
	beforeRollback func(catalog.Snapshot)
	beforeEstimate func(context.Context) error
	cannotCompare  bool
	speed          int // of the line, in bytes a second; 0: it takes no time
	sent           int // bytes on the line
	forgeTerms     func(*api.InvitationTerms)
	forgeRequest   func(*api.ChangesRequest)
	forgeCut       func(*api.Cut)
	forgeStream    func(api.ChangesRequest, []byte) []byte
}

type faultKind int

const (
	lineBreaks faultKind = iota
	officeDies
	homeDies
	faultKinds
)

// plantedFault is a bug that the rig adds to what the real code does, to show that the checks would find it.
type plantedFault string

const (
	pointBeforeFlush plantedFault = "a point before the flush"
	baseByName       plantedFault = "a base by name"
	pruneForSpace    plantedFault = "pruning for space"
	earlierDemotion  plantedFault = "a switch of an earlier demotion"
)

const interval = 15 * time.Minute

// The volumes of the office: the two disks of a guest, and a share.
const (
	diskA = "pms-vm-100-disk-0"
	diskB = "pms-vm-100-disk-1"
	share = "files"
)

func newWorld(ctx context.Context, seed uint64) *world {
	w := &world{ctx: ctx, rand: rand.New(rand.NewPCG(seed, 0)), quickBytes: quickRollback}
	w.office, w.home = w.newSite("office"), w.newSite("home")
	w.written = map[*simSite]map[ids.Volume]content{w.office: {}, w.home: {}}
	for _, name := range []string{diskA, diskB, share} {
		w.addVolume(w.office, name, 1<<20)
	}
	return w
}

// simulate runs a test with two sites that are paired and have a recovery point.
func simulate(t *testing.T, f func(*testing.T, *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t.Context(), 1)
		w.write(w.office)
		w.pair(w.office, w.home)
		w.catchUp(w.office, w.home)
		f(t, w)
		for _, text := range w.failures {
			t.Error(text)
		}
	})
}

func (w *world) fail(format string, a ...any) {
	if len(w.failures) < 5 {
		w.failures = append(w.failures, fmt.Sprintf(format, a...))
	}
}

func (w *world) other(s *simSite) *simSite {
	if s == w.office {
		return w.home
	}
	return w.office
}

// strike counts a step, and lets the fault strike if it is due.
func (w *world) strike() {
	if w.faultIn <= 0 { // Nothing is written then, so a preflight may run beside the loops.
		return
	}

	w.faultIn--
	if w.faultIn > 0 {
		return
	}

	switch w.fault {
	case lineBreaks:
		w.isLineDown = true
	case officeDies:
		w.office.leader.isDead = true
	case homeDies:
		w.home.leader.isDead = true
	}
}

// heal ends a fault that has struck, and lets some seconds pass.
func (w *world) heal() {
	for _, s := range []*simSite{w.office, w.home} {
		if s.leader.isDead {
			s.elect()
		}
	}
	w.isLineDown = false
	time.Sleep(11 * time.Second)
}

// until runs the loops of both sites until a condition holds.
func (w *world) until(what string, holds func() bool) {
	for n := 0; !holds() && len(w.failures) == 0; n++ {
		if n == 300 {
			w.fail("%s does not happen: %+v; %+v", what, w.office.show(), w.home.show())
		}
		w.tick()
	}
}

func (w *world) tick() {
	_ = w.office.leader.m.step(w.ctx) // The tests look at the status instead.
	_ = w.home.leader.m.step(w.ctx)
	w.heal()
}

// insist repeats an admin's call with the same request id until it succeeds.
func (w *world) insist(what string, f func(request string) error) {
	request := api.NewRequest()
	for n := 0; len(w.failures) == 0; n++ {
		err := f(request)
		if w.heal(); err == nil {
			return
		} else if n == 5 {
			w.fail("%s: %v", what, err)
		}
	}
}

func (s *simSite) show() api.Standby {
	out, _ := s.leader.m.Standby(s.w.ctx)
	return out
}

func (s *simSite) warns(kind warning.Kind) bool {
	return slices.ContainsFunc(s.leader.m.Warnings(s.st, s.clock.date()), func(x warning.Warning) bool {
		return x.Kind == kind
	})
}

// volume returns a volume by the name that it has at the primary.
func (s *simSite) volume(name string) catalog.Volume {
	for _, v := range s.st.Volumes {
		if v.Name == name || v.Standby != nil && v.Standby.Name == name {
			return v
		}
	}
	return catalog.Volume{}
}

func (w *world) addVolume(s *simSite, name string, size int64) ids.Volume {
	v := catalog.Volume{ID: ids.NewVolume(), Name: name, Logical: 512, Share: name == share}
	if v.Share {
		v.Logical = 4096
	}
	if err := s.create(v, size); err != nil {
		w.fail("creating %s: %v", name, err)
	}
	return v.ID
}

// write lets the guests of a site write and trim in each volume that they can use.
func (w *world) write(s *simSite) {
	for _, v := range s.st.VolumesByName() {
		if v.IsSuspended() {
			continue
		}
		d := s.disks[v.ID]
		for range 3 {
			d.fill(w.rand.Int64N(guestChunks)*chunkSize, w.rand.Uint64()|1)
		}
		d.fill(slices.Min(slices.Collect(maps.Keys(d.live))), uint64(w.rand.IntN(2)))
		w.written[s][v.ID] = maps.Clone(d.live)
	}
}

func (w *world) invite(s *simSite) (token string) {
	w.insist("invite", func(request string) error {
		g, err := s.leader.m.InviteStandby(w.ctx, request, api.NewInvitation{Replace: true, EverySeconds: w.every})
		token = g.Token
		return err
	})
	return token
}

func (w *world) pair(primary, standby *simSite) {
	p := api.PairStandby{Token: w.invite(primary), Overwrite: namesOf(standby.st.VolumesByName())}
	for _, trashed := range standby.st.Trash {
		p.Overwrite = append(p.Overwrite, trashed.Volume.Name)
	}
	w.insist("pair", func(request string) error { return errorOf(standby.leader.m.PairStandby(w.ctx, request, p)) })
}

func errorOf[T any](_ T, err error) error { return err }

// catchUp waits until both sites know of a whole recovery point that is later than the call.
func (w *world) catchUp(primary, standby *simSite) {
	since := time.Now()
	if p := standby.st.Pairing; p.Primary != nil && (p.Cut != nil || primary.st.Pairing.Invitation.IsClaimed()) {
		time.Sleep(interval)
	}
	w.until("a new recovery point", func() bool {
		return !standby.show().WholePoint.Before(since) && !primary.show().WholePoint.Before(since)
	})
}

func (w *world) demote(s *simSite, cancel bool) {
	w.insist("demote", func(request string) error {
		return errorOf(s.leader.m.DemoteSite(w.ctx, request, api.DemoteSite{Cancel: cancel}))
	})
}

func (w *world) beginPromotion(s *simSite, p api.PromoteSite) {
	w.wasForced = w.wasForced || p.Force
	w.insist("promote", func(request string) error { return errorOf(s.leader.m.PromoteSite(w.ctx, request, p)) })
}

func (w *world) promote(s *simSite, p api.PromoteSite) {
	w.beginPromotion(s, p)
	w.until("the end of the promotion", func() bool { return s.st.Pairing.Promotion == nil })
	if got := s.show(); got.Promoted == "" {
		w.fail("the promotion was given up: %s", got.Failure)
	}
}
