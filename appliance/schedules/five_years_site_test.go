package schedules

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/backup/plan"
	"github.com/pmsapp/pmsapp/appliance/base/clustertime"
	"github.com/pmsapp/pmsapp/appliance/standby"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

const (
	oneDay         = 24 * time.Hour
	siteEvery      = 24 * time.Hour // of the snapshots, the backups and the recovery points
	siteLockDays   = 7
	siteMonthsKept = 12
	sessionLife    = 12 * time.Hour
	quickStep      = 3 * time.Hour
)

// agingSite is a small site in simulated time. Its catalog, its scheduler, its clock and all rules of retention are
// those of the product. Recovery points are only entries in a list here; package standby has a test with two sites.
type agingSite struct {
	*follower
	now     time.Time       // the true time
	running time.Duration   // for how long the cluster has run
	offsets []time.Duration // by how much the clock of each node is wrong

	// What the leader's process keeps in memory.
	uptime time.Duration
	dates  clustertime.Dates
	timer  clustertime.ExpiryTimer

	listing plan.Listing // of the repository
	points  []catalog.RecoveryPoint

	madeAt    map[ids.ID]time.Time     // the true times of snapshots and backups
	lockedAt  map[ids.ID]time.Duration // the running time at which the schedule last locked a snapshot
	loginAt   map[string]time.Duration // the running time at which a session began
	deletions int
	// objectsLockedUntil is the latest date that the repository's objects were ever locked until.
	objectsLockedUntil time.Time
}

func newAgingSite(t *testing.T, nodes int) *agingSite {
	start := time.Date(2040, 1, 1, 0, 0, 0, 0, time.UTC)
	keep := schedule.Keep{Last: 2, Daily: 7, Monthly: siteMonthsKept}
	s := &agingSite{
		follower: newFollower(t, start, int64(siteEvery.Seconds()), keep, "vm-1"),
		now:      start,
		offsets:  make([]time.Duration, nodes),
		madeAt:   map[ids.ID]time.Time{},
		lockedAt: map[ids.ID]time.Duration{},
		loginAt:  map[string]time.Duration{},
	}

	x := s.st.Schedules[s.id]
	x.Volumes = []string{"*"}
	x.LockDays = siteLockDays
	s.st.Schedules[s.id] = x
	s.apply(catalog.PutUser{User: catalog.User{Name: "anna", Role: "admin", Password: "hash"}})
	s.addRepository()

	return s
}

func (s *agingSite) apply(commands ...catalog.Body) {
	if len(commands) == 0 {
		return
	}

	next, err := s.st.After(s.dates.Now(), commands...)
	if err != nil {
		s.t.Fatalf("%v: expected the catalog to accept %+v, got %v", s.now, commands, err)
	}
	s.st = next
}

// restart stops all nodes for a while.
func (s *agingSite) restart(downtime time.Duration) {
	s.now = s.now.Add(downtime)
	s.uptime = 0
	s.dates = clustertime.Dates{}
	s.timer = clustertime.ExpiryTimer{}
	s.scheduler.forgetAttempts()
}

func (s *agingSite) pass(d time.Duration) {
	s.now = s.now.Add(d)
	s.running += d
	s.uptime += d

	var clocks []time.Time
	for _, offset := range s.offsets {
		clocks = append(clocks, s.now.Add(offset))
	}
	s.dates.Observe(clustertime.Median(clocks[0], clocks[1:]), s.uptime)
}

// runClosely runs the site minute by minute, with the leader's timer.
func (s *agingSite) runClosely(d time.Duration) {
	s.timer = clustertime.ExpiryTimer{}
	s.apply(s.timer.Step(s.uptime, s.dates, s.st)...)

	for range d / time.Minute {
		s.pass(time.Minute)
		s.apply(s.timer.Step(s.uptime, s.dates, s.st)...)
		s.work()
	}
}

// runQuickly runs the site in steps of three hours, with the longest ticks that the catalog accepts.
func (s *agingSite) runQuickly(d time.Duration) {
	const tick = catalog.MaxExpiryClockStep
	for range d / quickStep {
		for range quickStep / (tick * time.Second) {
			s.pass(tick * time.Second)
			s.apply(catalog.AdvanceExpiryClock{From: s.st.ExpiryClock, To: s.st.ExpiryClock + tick})
		}
		s.work()
	}
}

// work does what is due, as the loops of the leader do.
func (s *agingSite) work() {
	if s.dates.SteadyFor() >= minClockStability {
		for _, d := range s.scheduler.dueSnapshots(s.st, s.dates.Now(), s.now, s.serving) {
			if d.schedule.ID != s.id {
				s.execute(d)
				continue
			}

			s.snapshot(d)
			s.addPoint()
			s.logIn()
		}
	}

	s.runBackupJobs()
	s.checkLocks()
	s.checkSessions()
}

// snapshots returns those of the schedule that locks them.
func (s *agingSite) snapshots() []catalog.Snapshot {
	all := slices.Clone(s.st.Snapshots[s.named("vm-1")])

	return slices.DeleteFunc(all, func(x catalog.Snapshot) bool { return !x.IsOfSchedule(s.id) })
}

func (s *agingSite) execute(d dueSnapshot) dueSnapshot {
	d, err := d.execute(s.t.Context(), s.st, s.follower)
	if err != nil {
		s.t.Fatalf("%v: expected a snapshot of %s, got %v", s.now, d.schedule.Name, err)
	}
	s.scheduler.recordAttempt(d, nil, s.now)

	return d
}

func (s *agingSite) snapshot(d dueSnapshot) {
	volume := s.named("vm-1")
	if s.now.Weekday() != time.Sunday {
		s.data[volume]++
	}

	expiredAnyway := expiredSnapshots(s.st, d.schedule, schedule.Trusted)[volume] // their locks have ended
	d = s.execute(d)

	newest := s.snapshots()[len(s.snapshots())-1].ID
	if _, isKnown := s.madeAt[newest]; !isKnown {
		s.madeAt[newest] = s.now
		s.lockedAt[newest] = s.running
	}
	if d.at.After(d.schedule.Done) {
		s.lockedAt[newest] = s.running
	}

	old := expiredSnapshots(s.st, s.st.Schedules[s.id], s.dates.Trust())
	for _, id := range old[volume] {
		if !slices.Contains(expiredAnyway, id) {
			s.deletions++
		}
	}
	s.apply(catalog.PruneSnapshots{Epoch: 1, Schedule: s.id, Snapshots: old})
}

func (s *agingSite) addPoint() {
	// Once the rules have thinned out a long time of wrong dates, the rest passes as a short one, and goes next.
	expiredAnyway := s.expiredPoints(schedule.Trusted)
	s.points = append(s.points, catalog.RecoveryPoint{ID: ids.New(), Made: s.dates.Now(), Whole: true})

	old := s.expiredPoints(s.dates.Trust())
	for _, id := range old {
		if !slices.Contains(expiredAnyway, id) {
			s.deletions++
		}
	}
	s.points = slices.DeleteFunc(s.points, func(x catalog.RecoveryPoint) bool { return slices.Contains(old, x.ID) })
}

func (s *agingSite) expiredPoints(trust schedule.Trust) (old []ids.ID) {
	st := &catalog.State{}
	st.Pairing.Points = s.points
	st.Pairing.Primary = &catalog.PrimarySite{Every: int64(siteEvery.Seconds())}

	for _, command := range standby.Pruning(st, trust) {
		old = append(old, command.(catalog.DeletePoints).Points...)
	}

	return old
}

func (s *agingSite) logIn() {
	name := fmt.Sprint("session-", s.running)
	digest := sha256.Sum256([]byte(name))
	made := s.dates.Now()

	s.apply(catalog.IssueAPIToken{Access: catalog.APIToken{Name: name, User: "anna", Digest: digest[:], Made: made,
		Expires: made.Add(sessionLife)}})
	s.loginAt[name] = s.running
}
