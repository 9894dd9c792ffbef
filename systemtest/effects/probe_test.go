package effects

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// The probe waits long for what fails the test by its absence, and briefly for what is expected to be absent.
// So a slow machine causes no failure.
const longTimeout, briefly = 20 * time.Second, time.Second

// fact is something of which more is better.
type fact struct {
	lossIs   api.HarmKind
	volumeID string // the fact goes with this volume; empty: it is about a host, or the site
	what     string
}

// measurement has the amount of each fact. One that is missing has the amount 0.
type measurement struct {
	amounts map[fact]int
	volumes map[string]string // the names, by id
}

func (m measurement) note(f fact, holds bool) {
	if holds {
		m.amounts[f] = 1
	}
}

func writes(host string) fact { return fact{lossIs: api.CutsHost, what: host + " writes"} }

func follows(host string) fact {
	return fact{lossIs: api.CutsHost, what: host + " logs in again, and writes"}
}

// lossesIn describes what is worse in a later measurement. A deleted volume needs no protection.
func (m measurement) lossesIn(later measurement) map[api.HarmKind][]string {
	losses := map[api.HarmKind][]string{}

	for f, was := range m.amounts {
		name, exists := later.volumes[f.volumeID]
		if is := later.amounts[f]; is < was && (exists || f.volumeID == "") {
			losses[f.lossIs] = append(losses[f.lossIs], fmt.Sprintf("%s %s: %d, was %d;", name, f.what, is, was))
		}
	}

	for _, texts := range losses {
		slices.Sort(texts)
	}

	return losses
}

func (s *site) status() api.Status {
	return s.awaitStatus(0, nil)
}

// awaitStatus returns the first status that is accepted within a time, or else the last one.
func (s *site) awaitStatus(limit time.Duration, accepts func(api.Status) bool) (status api.Status) {
	began := time.Now()

	s.Await("the status", func(ctx context.Context) (_ bool, err error) {
		status, err = s.admin.Status(ctx, false)

		return err == nil && (time.Since(began) >= limit || accepts(status)), err
	})

	return status
}

// settle waits until the work that calls have begun is done.
func (s *site) settle() api.Status {
	throttle, err := s.admin.Throttle(s.Ctx)
	s.Must(err)

	status := s.awaitStatus(longTimeout, func(now api.Status) bool { return s.workOf(now, throttle.Paused) == "" })
	if work := s.workOf(status, throttle.Paused); work != "" {
		s.isSpent = true
		s.T.Fatalf("expected the site to come to rest, got: %s", work)
	}

	return status
}

// workOf names something that is under way, or returns "".
func (s *site) workOf(status api.Status, areJobsPaused bool) string {
	isChanging := func(n api.Node) bool {
		votes := n.Voter && n.State == api.NodeAlive

		return (n.Leader && n.Drained) || votes != s.Nodes[s.Index(n.Name)].Running()
	}
	if status.Leader == "" || !status.Bound || slices.ContainsFunc(status.Nodes, isChanging) {
		return "a change of the leader, or of a vote"
	}

	for _, v := range status.Volumes {
		if s.hasLostNode && !slices.Contains(s.firstVolumes, v.ID) {
			continue
		}

		isMoving := slices.ContainsFunc(v.Replicas, func(r api.Replica) bool { return r.Leaves != "" || r.Move != nil })
		if isMoving || !testsite.InSync(v) || v.Restoring != nil {
			return fmt.Sprintf("volume %s is %s, with %+v", v.Name, v.State, v.Replicas)
		}
	}

	if b := status.Backups; b != nil && !areJobsPaused {
		isDeleting := slices.ContainsFunc(b.Repositories, func(r api.Repository) bool { return r.Deleting > 0 })
		if len(b.Jobs) > 0 || isDeleting {
			return fmt.Sprintf("a deletion of backups, or the jobs %+v", b.Jobs)
		}
	}

	return ""
}

// writers returns the hosts that can write within a time, and notes the others in cutOff. It waits only briefly for
// one that was cut off already, that cannot follow a hand-over, or that a refusal has named.
func (s *site) writers(limit time.Duration) (names []string) {
	var mu sync.Mutex // guards names
	var attempts sync.WaitGroup

	for name, h := range s.hosts {
		limit := limit
		if slices.Contains(s.cutOff, name) || !h.canFollow() || s.isNamedByRefusal(name) {
			limit = briefly
		}

		attempts.Go(func() {
			err := local.Wait(s.Ctx, "a write", limit, func(context.Context) (bool, error) {
				err := s.write(h)
				return err == nil, err
			})

			// On a busy machine, one attempt that began too early can use up the whole time.
			if err != nil {
				err = s.write(h)
			}

			if err != nil {
				s.T.Logf("%s cannot write: %.200v", name, err)
				return
			}

			mu.Lock()
			defer mu.Unlock()
			names = append(names, name)
		})
	}

	attempts.Wait()
	s.cutOff = slices.DeleteFunc(slices.Collect(maps.Keys(s.hosts)), func(name string) bool {
		return slices.Contains(names, name)
	})

	return names
}

// write makes one attempt. That of an iSCSI host has no time limit, because to abandon a command would end its session.
func (s *site) write(h host) error {
	if _, isISCSI := h.(*iscsiHost); isISCSI {
		return h.write(s.Ctx)
	}

	ctx, cancel := context.WithTimeout(s.Ctx, 5*briefly)
	defer cancel()

	return h.write(ctx)
}

// awaitCutOff gives a call the time to cut a host off.
func (s *site) awaitCutOff(name string) {
	if h, hasWaited := s.hosts[name].(waitingHost); hasWaited { // The call has ended the wait.
		s.hosts[name] = h.iscsiHost
	}

	err := local.Wait(s.Ctx, "a failed write", longTimeout, func(context.Context) (bool, error) {
		return s.write(s.hosts[name]) != nil, nil
	})
	if err == nil {
		s.cutOff = append(s.cutOff, name)
	}
}

// isNamedByRefusal knows that a refusal calls a client of NFS by its address.
func (s *site) isNamedByRefusal(host string) bool {
	if _, isNFS := s.hosts[host].(*nfsHost); isNFS {
		host = "127.0.0.1"
	}

	return slices.ContainsFunc(s.namedHosts, func(name string) bool { return strings.HasSuffix(name, host) })
}

// measure counts what the site has now. It assumes that hosts would follow a hand-over, until logInAgain.
func (s *site) measure(status api.Status) measurement {
	m := measurement{amounts: map[fact]int{}, volumes: map[string]string{}}

	for _, name := range s.writers(longTimeout) {
		m.note(writes(name), true)
		m.note(follows(name), s.hosts[name].canFollow())
	}

	s.measureProtection(m, status)

	return m
}

// measureAfterShutdown asks only the hosts, because the nodes have left the rest as it was.
func (s *site) measureAfterShutdown(before measurement) measurement {
	s.AwaitTrue("the end of all nodes", func() bool { return !slices.ContainsFunc(s.Nodes, (*local.Node).Running) })
	s.isSpent = true
	s.writers(briefly)

	m := measurement{maps.Clone(before.amounts), before.volumes}
	for _, name := range s.cutOff {
		delete(m.amounts, writes(name))
	}

	return m
}

// successorsOf returns the nodes to which the probe hands over, the preferred one first.
func successorsOf(leader string) []string {
	return slices.DeleteFunc([]string{"node1", "node2", "node3"}, func(name string) bool { return name == leader })
}

// handOver lets another node lead.
func (s *site) handOver() {
	former := s.status().Leader

	s.Retry("a hand-over", func(ctx context.Context) (err error) {
		for _, next := range successorsOf(former) {
			refusal := s.admin.Transfer(ctx, next)
			if refusal == nil {
				return nil
			}

			err = errors.Join(err, refusal)
		}

		return err
	})
	s.awaitStatus(longTimeout, func(now api.Status) bool { return now.Leader != former })
	s.settle()
}

// logInAgain ends all sessions. It corrects a measurement by the hosts that do not come back, and returns those of them
// that could write before.
func (s *site) logInAgain(m measurement) (lost []string) {
	for _, h := range s.hosts {
		h.logOut(s.Ctx)
	}

	followers := s.writers(longTimeout)
	for name := range s.hosts {
		if slices.Contains(followers, name) {
			continue
		}

		delete(m.amounts, follows(name))
		if m.amounts[writes(name)] > 0 {
			lost = append(lost, name)
		}
	}

	return lost
}

// loneHosts returns the hosts that can write, but only as long as their volumes' servers live.
func (s *site) loneHosts() (names []string) {
	for name, h := range s.hosts {
		if !h.canFollow() && !slices.Contains(s.cutOff, name) {
			names = append(names, name)
		}
	}

	return names
}

// weakPoints counts the votes and the copies, and names what one failure would stop.
func weakPoints(status api.Status) (all []string) {
	if spareVotes(status) < 1 {
		all = append(all, "the quorum")
	}

	for _, v := range status.Volumes {
		if len(copiesOf(v)) < 2 {
			all = append(all, v.Name)
		}
	}

	return all
}

func spareVotes(status api.Status) int {
	voters, living := 0, 0

	for _, n := range status.Nodes {
		if n.Voter {
			voters++
		}

		if n.Voter && n.State == api.NodeAlive {
			living++
		}
	}

	return living - (voters/2 + 1)
}

func copiesOf(v api.Volume) []api.Replica {
	return slices.DeleteFunc(slices.Clone(v.Replicas), func(r api.Replica) bool { return r.State != api.ReplicaInSync })
}
