package fencesim

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

const stepsPerRun = 300

// These errors end a run.
var (
	errInnocentBarred = errors.New("a host that has booted after the last rollback does not get its disk")
	errSleeperServed  = errors.New("a host that has run through a rollback gets data")
)

// fault is a planted bug.
type fault string

const (
	admitsWhileLagging fault = "a node admits a login without catching up"
	admitsWhenDeposed  fault = "a deposed server admits a login"
	forgetsOpeners     fault = "a port that opens a disk is not recorded"
	keepsOpenSessions  fault = "a session counts as newer than each fence"
	ignoresFences      fault = "a rollback fences nobody"
)

// outcome is something that the runs must reach, or they would prove nothing.
type outcome string

const (
	heldLogin          outcome = "held logins"
	loginWithoutLeader outcome = "logins without a leader"
	barredSleeper      outcome = "refusals of hosts that ran through a rollback"
	readAfterRollback  outcome = "reads after a rollback"
)

// volume is a disk, of which only the number of rollbacks matters.
type volume struct {
	id        ids.Volume
	name      string
	isMapped  bool // otherwise it has a target of its own
	rollbacks int
}

// site is three nodes, two volumes, and their hosts. One node serves both volumes.
type site struct {
	t       *testing.T
	rand    *rand.Rand
	planted fault
	seen    map[outcome]int

	log       []*catalog.State // the state after each committed command
	hasQuorum bool
	nodes     []*node
	server    *node // nil: none serves
	volumes   []*volume
	disks     []*hostDisk
}

func newSite(t *testing.T, seed uint64, planted fault) *site {
	s := &site{t: t, rand: rand.New(rand.NewPCG(seed, 0)), planted: planted, seen: map[outcome]int{}, hasQuorum: true}
	own, mapped := &volume{id: ids.Volume{1}, name: "own"}, &volume{id: ids.Volume{2}, name: "mapped", isMapped: true}
	s.volumes = []*volume{own, mapped}

	first := catalog.Empty()
	first.Epoch, first.Upgraded, first.Volumes = 1, catalog.Version, map[ids.Volume]catalog.Volume{}
	for _, v := range s.volumes {
		first.Volumes[v.id] = catalog.Volume{ID: v.id, Name: v.name, Size: geometry.Size, Logical: 512,
			LastServed: 1}
	}

	s.log = []*catalog.State{first}
	s.mustCommit(catalog.SetExport{Epoch: 1,
		Export: catalog.Export{Volume: own.id, LUN: lun, Paths: catalog.PathsNodes}})

	for _, kind := range []hostKind{linux, qemu} {
		s.mustCommit(catalog.PutHost{Host: catalog.Host{Name: string(kind), IQNs: []string{kind.iqn()},
			Paths: catalog.PathsNodes}})
		s.mustCommit(catalog.MapLUN{Epoch: 1, Volume: mapped.id,
			Map: catalog.Mapping{Host: string(kind), LUN: lun}})

		for _, v := range s.volumes {
			s.disks = append(s.disks, &hostDisk{site: s, kind: kind, volume: v})
		}
	}

	for group := range uint16(3) {
		n := &node{site: s, group: group + 2, applied: len(s.log) - 1}
		n.start()
		s.nodes = append(s.nodes, n)
	}

	for _, d := range s.disks {
		d.boot()
	}

	return s
}

func (s *site) commit(command catalog.Body) error {
	next, err := s.log[len(s.log)-1].After(time.Unix(1e9, 0), command)
	if err == nil {
		s.log = append(s.log, next)
	}

	return err
}

func (s *site) mustCommit(command catalog.Body) {
	if err := s.commit(command); err != nil {
		s.t.Fatalf("expected %+v to be committed, got %v", command, err)
	}
}

func pick[T any](s *site, all []T) T { return all[s.rand.IntN(len(all))] }

func (s *site) run() error {
	for step := range stepsPerRun {
		if err := s.step(); err != nil {
			return fmt.Errorf("step %d: %w", step, err)
		}
	}

	return s.healAndCheck()
}

func (s *site) step() error {
	n := pick(s, s.nodes)

	switch dice := s.rand.IntN(100); {
	case dice < 3:
		s.rollBack(pick(s, s.volumes), n)
	case dice < 8:
		n.start()
	case dice < 12:
		n.isCutOff = s.rand.IntN(2) == 0
	case dice < 16:
		s.hasQuorum = s.rand.IntN(3) > 0
	case dice < 24:
		s.moveTo(n)
	case dice < 34:
		n.applyNext()
	case dice < 35:
		s.changeConfiguration()
	case dice < 41:
		pick(s, s.disks).boot()
	case dice < 46:
		pick(s, pick(s, s.disks).paths).disconnect()
	default:
		return pick(s, pick(s, s.disks).paths).advance()
	}

	return nil
}

// rollBack takes a volume's content back, at a node that then serves it. Sessions stay open, as they do at a force.
func (s *site) rollBack(v *volume, at *node) {
	if !at.reachesLeader() {
		return
	}

	v.rollbacks++
	if s.planted != ignoresFences {
		s.mustCommit(catalog.FenceHosts{Volume: v.id})
	}

	s.moveTo(at)
}

// moveTo makes a node serve, if it can. A former server that is cut off does not learn that it is deposed.
func (s *site) moveTo(n *node) {
	if !n.catchUp() || s.server == n {
		return
	}

	if former := s.server; former != nil && former.reachesLeader() {
		former.standBy()
	}

	s.server = n
	n.serve()
}

// changeConfiguration commits a command that no restart takes back.
func (s *site) changeConfiguration() {
	if s.hasQuorum {
		name := fmt.Sprint("host", len(s.log))
		s.mustCommit(catalog.PutHost{Host: catalog.Host{Name: name, IQNs: []string{hostKind(name).iqn()}}})
	}
}

// healAndCheck ends all faults, and lets each node serve in turn. Each innocent host must then read at that node.
func (s *site) healAndCheck() error {
	s.hasQuorum = true
	for _, n := range s.nodes {
		n.isCutOff = false
	}

	for _, n := range s.nodes {
		s.moveTo(n)

		for _, d := range s.disks {
			if err := d.readAt(n); err != nil {
				return fmt.Errorf("in the end: %w", err)
			}
		}
	}

	return nil
}
