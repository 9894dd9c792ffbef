package cluster

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/seed"
)

// This simulation runs hashicorp/raft with the product's transport, stores and state machine. See DESIGN.md, "The
// simulation of the library".

var simSeeds = flag.Uint64("seeds", 10, "TestRaftSimulation: how many seeds, from SEED on")

func TestRaftSimulation(t *testing.T) {
	first := seed.Of(t)

	var commits, terms, restores int
	for n := range *simSeeds {
		s := simulate(t, first+n, noPlantedFault)
		if err := s.history.firstViolation(); err != nil {
			t.Errorf("seed %d: want no violation: %v\n%s", first+n, err, strings.Join(s.trace, "\n"))
		}

		commits += len(s.history.committed)
		terms += len(s.history.leaders)
		restores += s.history.restores
	}

	t.Logf("%d seeds: %d commands, %d leaderships, %d installed snapshots", *simSeeds, commits, terms, restores)
}

// plantedFault takes a protection out of the product.
type plantedFault string

const (
	noPlantedFault           plantedFault = ""
	libraryHandlesHeartbeats plantedFault = "the library handles heartbeats"
	earlyAcknowledgement     plantedFault = "acknowledgements do not wait for the leader's disk"
)

func TestRaftSimulationBites(t *testing.T) {
	const mostSeeds = 500

	for planted, want := range map[plantedFault]error{
		libraryHandlesHeartbeats: errLogsDiffer,
		earlyAcknowledgement:     errNotDurable,
	} {
		t.Run(string(planted), func(t *testing.T) {
			first := seed.Of(t)

			for n := range uint64(mostSeeds) {
				if err := simulate(t, first+n, planted).history.firstViolation(); errors.Is(err, want) {
					t.Logf("found by seed %d: %v", first+n, err)
					return
				}
			}

			t.Errorf("%d seeds have not found the fault, want: %v", mostSeeds, want)
		})
	}
}

// simulation is one run. The fields above trace do not change during it, or are safe for concurrent use.
type simulation struct {
	t       *testing.T
	dice    *simDice
	planted plantedFault
	dir     string
	began   time.Time
	nodes   []*simNode
	cuts    map[simRoute]*atomic.Int32 // how many faults cut each route
	history *simHistory

	batchSize    int
	trailingLogs uint64
	slowestWrite time.Duration

	commands atomic.Int64 // how many were proposed

	trace   []string    // what the faults were
	pending []simAction // the ends of faults
}

type simRoute struct{ from, to *simNode }

type simAction struct {
	at time.Time
	do func()
}

const faultsPerRun = 20

// simulate runs one seed, up to its first violation.
func simulate(t *testing.T, runSeed uint64, planted plantedFault) (s *simulation) {
	synctest.Test(t, func(t *testing.T) {
		s = newSimulation(t, runSeed, planted)
		defer s.close()

		for _, n := range s.nodes {
			s.bootNode(n)
		}

		faults := s.chooseFaults()

		for i := 0; i < faultsPerRun && s.history.firstViolation() == nil; i++ {
			s.runUntil(s.dice.duration(5*time.Second), func() bool { return s.leader() != nil })
			s.runUntil(s.dice.duration(time.Second), func() bool { return false })
			s.takeSnapshots()
			s.inject(oneOf(s.dice, faults...))
		}

		s.checkConvergence()
	})

	return s
}

func newSimulation(t *testing.T, runSeed uint64, planted plantedFault) *simulation {
	dice := &simDice{source: rand.New(rand.NewPCG(runSeed, 1))}
	s := &simulation{t: t, dice: dice, planted: planted, dir: simDirectory(t), began: time.Now(),
		cuts: map[simRoute]*atomic.Int32{}, history: newSimHistory(), batchSize: oneOf(dice, 2, 64),
		trailingLogs: oneOf[uint64](dice, 1, 5, 1000), slowestWrite: oneOf(dice, time.Millisecond, 20*time.Millisecond)}

	for i := range oneOf(dice, 3, 3, 3, 4, 5) {
		dir, err := os.MkdirTemp(s.dir, "")
		s.must(err)

		name := fmt.Sprint("node", i)
		server := raft.Server{ID: raft.ServerID(ids.Node{byte(i + 1)}.String()), Address: raft.ServerAddress(name)}
		s.nodes = append(s.nodes, &simNode{name: name, server: server, dir: dir})
	}

	for _, from := range s.nodes {
		for _, to := range s.nodes {
			s.cuts[simRoute{from, to}] = new(atomic.Int32)
		}
	}

	return s
}

// runUntil lets time pass, at most limit. Meanwhile it ends the faults that are due, and restarts nodes that exit.
func (s *simulation) runUntil(limit time.Duration, isDone func() bool) bool {
	for end := time.Now().Add(limit); time.Now().Before(end) && s.history.firstViolation() == nil; {
		time.Sleep(simPollInterval) // virtual time

		s.pending = slices.DeleteFunc(s.pending, func(a simAction) bool {
			isDue := !time.Now().Before(a.at)
			if isDue {
				a.do()
			}

			return isDue
		})

		for _, n := range s.nodes {
			if p := n.process.Load(); p.wantsRestart.Load() {
				s.cutPower(p)
			}
		}

		if isDone() {
			return true
		}
	}

	return false
}

// checkConvergence checks that all nodes apply a new command after the faults, and then have all committed ones.
func (s *simulation) checkConvergence() {
	s.runUntil(time.Minute, func() bool { return len(s.pending) == 0 })
	s.note("the faults have ended")

	var goal uint64
	for _, n := range s.nodes {
		goal = max(goal, n.process.Load().raft.LastIndex()+1)
	}

	lags := func(n *simNode) bool { return n.process.Load().fsm.state.Load().Index < goal }
	s.runUntil(time.Minute, func() bool { return !slices.ContainsFunc(s.nodes, lags) })

	for _, n := range s.nodes {
		p := n.process.Load()
		s.history.checkState(p)
		s.history.observe(p, func() error {
			if lags(n) {
				return fmt.Errorf("%w: want command %d at %v", errNoConvergence, goal, p.raft.Stats())
			}

			return nil
		})
	}
}

func (s *simulation) close() {
	for _, n := range s.nodes {
		if p := n.process.Load(); p != nil && !p.isDead() {
			p.cancel()
			defer p.end()
		}
	}
}

func (s *simulation) must(err error) {
	s.t.Helper()

	if err != nil {
		s.t.Fatalf("%v\n%s", err, strings.Join(s.trace, "\n"))
	}
}

func (s *simulation) elapsed() time.Duration { return time.Since(s.began).Round(time.Millisecond) }

func (s *simulation) note(format string, args ...any) {
	s.trace = append(s.trace, fmt.Sprintf("%8v ", s.elapsed())+fmt.Sprintf(format, args...))
}

func (s *simulation) servers() (c raft.Configuration) {
	for _, n := range s.nodes {
		c.Servers = append(c.Servers, n.server)
	}

	return c
}

func (s *simulation) node(name string) *simNode {
	return s.nodes[slices.IndexFunc(s.nodes, func(n *simNode) bool { return n.name == name })]
}

func (s *simulation) otherNode(n *simNode) *simNode {
	return s.nodes[(slices.Index(s.nodes, n)+1+s.dice.below(len(s.nodes)-1))%len(s.nodes)]
}

// leader returns a running process that takes itself for the leader, or nil.
func (s *simulation) leader() *simProcess {
	for _, n := range s.nodes {
		if p := n.process.Load(); p.raft.State() == raft.Leader && !p.paused.Load() {
			return p
		}
	}

	return nil
}

func (s *simulation) connects(from, to *simProcess) bool {
	return !from.paused.Load() && !to.paused.Load() && s.cuts[simRoute{from.node, to.node}].Load() == 0
}

// retransmission returns how long after the end of a fault a connection gets through again.
func (s *simulation) retransmission() time.Duration { return s.dice.duration(400 * time.Millisecond) }

// latency returns how long a segment travels. A few take longer than a request may.
func (s *simulation) latency() time.Duration {
	if s.dice.below(300) == 0 {
		return s.dice.duration(2 * time.Second)
	}

	return s.dice.duration(4 * time.Millisecond)
}

// simDice is a source of random numbers that is safe for concurrent use.
type simDice struct {
	mu     sync.Mutex // guards source
	source *rand.Rand
}

func (d *simDice) below(n int) int { return int(d.duration(time.Duration(n))) }

func (d *simDice) duration(limit time.Duration) time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()

	return time.Duration(d.source.Int64N(int64(limit)))
}

func oneOf[T any](d *simDice, choices ...T) T { return choices[d.below(len(choices))] }
