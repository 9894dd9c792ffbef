package cheaphardware

import (
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/systemtest/rig/lan"
	"github.com/pmsapp/pmsapp/systemtest/rig/powerdisk"
	"github.com/pmsapp/pmsapp/systemtest/rig/qemuguest"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

const (
	nodes    = 3 // the last one is the witness
	volumes  = 200
	guests   = 8  // they use the first volumes
	large    = 80 // files of each guest
	schedule = "nightly"
	// With this pause between writes, all guests together keep a hard disk busy for about a third of the time.
	pause = 600 * time.Millisecond
	// waitLimit bounds each wait. Even on the busiest machine only a hang takes longer.
	waitLimit = 10 * time.Minute
)

func hardDisk() powerdisk.Speed { return powerdisk.Speed{Writes: 150, Bytes: 100e6} }

// site is a cluster with its disks and guests.
type site struct {
	*testsite.Site
	disks    *testsite.SimulatedDisks // the pools of the storage nodes
	guests   []*qemuguest.Guest
	faultLog faultLog
	seen     uint64 // the index of the last event that was judged
}

// newSite makes a site whose guests work until the test ends. Its disks become slow when everything is made.
func newSite(t *testing.T, binary, dir string, seed uint64) *site {
	s := &site{disks: testsite.NewSimulatedDisks(t)}
	go s.faultLog.follow(os.Stdin) // until the process ends

	s.Site = testsite.New(t, testsite.Options{Nodes: nodes, Witness: true, Binary: binary, Dir: dir,
		Network: lan.Make(t, nodes), StateInMemory: true, Pool: s.disks.Pool(16 << 30), Timeout: waitLimit,
		Change: func(_ int, c *config.Config) {
			// A busy machine is not to begin elections. All other timeouts are the defaults.
			c.Timeouts.Cluster = config.ClusterTimeouts{Heartbeat: 2 * starved, Election: 2 * starved,
				Lease: 2 * starved}
		}})
	t.Cleanup(func() { s.limit(powerdisk.Speed{}) }) // so that the nodes end soon

	for i, lun := range s.makeVolumes() {
		g := s.StartGuest(qemuguest.Config{Name: lun.Volume, Dir: dir, Large: large,
			URL: api.ISCSIURL(lan.Portal, lun.Target, lun.Number)})
		s.KeepBusy(g, seed+uint64(i), pause)
		s.guests = append(s.guests, g)
	}

	s.settle()
	s.events() // nothing is judged that has happened until now

	return s
}

// makeVolumes makes all volumes and their schedule, and returns the LUNs of the guests.
func (s *site) makeVolumes() (luns []api.LUN) {
	c := s.Client()
	name := func(i int) string { return fmt.Sprintf("vm-%03d", i) }
	var wg sync.WaitGroup
	for first := range guests {
		wg.Go(func() {
			for i, size := first, qemuguest.Size(large); i < volumes; i, size = i+guests, 4<<20 {
				v := api.NewVolume{Name: name(i), Size: size, Replicas: 2}
				if err := local.Wait(s.Ctx, "the volume "+v.Name, waitLimit, func(ctx context.Context) (bool, error) {
					_, err := c.CreateVolume(ctx, v) // On a busy machine a node may be out of reach for a moment.
					return err == nil, err
				}); err != nil {
					s.Fail(err)
				}
			}
		})
	}
	wg.Wait()
	for i := range guests {
		luns = append(luns, s.Export(api.NewLUN{Volume: name(i)}))
	}
	// The schedule's own time is half a day away. The rounds run it, and each run deletes the former snapshots.
	at := time.Now().UTC().Add(12 * time.Hour).Format("15:04")
	_, err := c.CreateSchedule(s.Ctx, api.NewSchedule{Name: schedule, Volumes: []string{"vm-*"},
		Seconds: new(uint64(86400)), At: &at, KeepLast: new(uint64(1))})
	s.Must(err)
	return luns
}

// wait waits until a condition holds. It asks seldom, because the status of so many volumes takes time to make.
func (s *site) wait(what string, holds func() (bool, error)) {
	s.T.Helper()
	for end := time.Now().Add(waitLimit); ; sleep(s.Ctx, 500*time.Millisecond) {
		ok, err := holds()
		s.Must(nil)
		if ok {
			return
		}
		if time.Now().After(end) {
			s.T.Fatalf("waited in vain for %s: %v", what, err)
		}
	}
}

// limit sets the speed of all disks.
func (s *site) limit(speed powerdisk.Speed) {
	for _, d := range s.disks.All {
		if err := d.Limit(speed); err != nil {
			s.T.Error(err)
		}
	}
}

// settle waits until all volumes are served and all replicas are complete, and returns the index of the leader. On
// hard disks, 200 resyncs take minutes. So the disks are fast for what is left after the time of the flag -recovery.
func (s *site) settle() (leader int) {
	s.T.Helper()
	began := time.Now()
	s.wait("all replicas to be in sync", func() (bool, error) {
		if time.Since(began) > *recovery {
			s.limit(powerdisk.Speed{})
		}
		asked := time.Now()
		st, err := s.Client().Status(s.Ctx, false)
		if leader = s.Index(st.Leader); err != nil || leader < 0 || leader >= len(s.disks.All) {
			return false, fmt.Errorf("no storage node leads (%v)", err)
		}
		for _, v := range st.Volumes {
			if !v.Served || slices.ContainsFunc(v.Replicas, isIncomplete) {
				return false, fmt.Errorf("%s is %s: %+v", v.Name, v.State, v.Replicas)
			}
		}
		s.faultLog.recovered(asked.Add(-faultEffectDelay))
		return len(st.Volumes) == volumes, nil
	})
	s.limit(hardDisk())
	return leader
}

// faultEffectDelay is how long after its beginning a fault may have its first effect.
const faultEffectDelay = 4 * time.Second

func isIncomplete(r api.Replica) bool { return r.State != "in sync" || r.Missed > 0 }

// waitForWrites waits until each guest has had some more writes acknowledged.
func (s *site) waitForWrites() {
	s.T.Helper()
	var goesOn []func() bool
	for _, g := range s.guests {
		goesOn = append(goesOn, g.WatchProgress())
	}
	s.wait("the guests to go on", func() (bool, error) {
		for i, g := range s.guests {
			if !goesOn[i]() {
				return false, fmt.Errorf("%s stands still", g.Name)
			}
		}
		return true, nil
	})
}

// eachGuest has all guests do something at the same time, and waits until they have.
func (s *site) eachGuest(what string, do func(*qemuguest.Guest)) {
	s.T.Helper()
	done := make(chan struct{}, guests)
	for _, g := range s.guests {
		go func() {
			do(g)
			done <- struct{}{}
		}()
	}
	s.wait(what, func() (bool, error) {
		s.checkNoUnexplainedLeave()
		return len(done) == guests, nil
	})
}

// events returns the events since the last call.
func (s *site) events() (all []api.Event) {
	s.T.Helper()
	s.wait("the events", func() (_ bool, err error) {
		all, err = s.Client().Events(s.Ctx, s.seen, 2000)
		return err == nil, err
	})
	for _, e := range all {
		s.seen = max(s.seen, e.Index)
	}
	return all
}

// sleep lets time pass. It returns false if ctx ends before.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
