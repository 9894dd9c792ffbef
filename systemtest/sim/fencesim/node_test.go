package fencesim

import (
	"errors"
	"log/slog"
	"math"
	"time"

	"github.com/pmsapp/pmsapp/appliance/hosts/exports"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/target"
)

var geometry = block.Geometry{Size: 1 << 20, Logical: 512, Physical: 4096, MaxLen: 1 << 20}

var errNoLeader = errors.New("no leader answers")

// node has the real targets, and a prefix of the site's log.
type node struct {
	site     *site
	group    uint16
	isCutOff bool
	applied  int // its catalog is site.log[applied]
	targets  *targets.Registry
	records  []func() // each commits an opener that the targets have asked for
}

func (n *node) reachesLeader() bool { return n.site.hasQuorum && !n.isCutOff }

// start starts the node, or restarts it. Like a real one, it replays its log only up to the last change of the
// configuration.
func (n *node) start() {
	s := n.site

	for _, d := range s.disks {
		d.disconnectFrom(n)
	}

	if s.server == n {
		s.server = nil
	}

	for n.applied > 0 && s.log[n.applied].HasSameConfiguration(s.log[n.applied-1]) {
		n.applied--
	}

	n.targets = targets.New(targets.Config{Group: n.group, Current: n.current, Certain: n.catchUp, Record: n.record,
		Portals: func() []target.Portal { return nil }, Hold: func() time.Duration { return time.Hour },
		Stale: func(target.Login, error) {}, Log: slog.New(slog.DiscardHandler)})
	n.updateTargets()
}

func (n *node) applyNext() {
	if n.reachesLeader() && n.applied < len(n.site.log)-1 {
		n.applied++
		n.updateTargets()
	}
}

func (n *node) catchUp() bool {
	for n.reachesLeader() && n.applied < len(n.site.log)-1 {
		n.applyNext()
	}

	return n.reachesLeader()
}

func (n *node) current() (isCurrent, hasLeader bool) { return n.catchUp(), n.reachesLeader() }

func (n *node) updateTargets() {
	state := n.site.log[n.applied]
	own := exports.VolumeTargets(state)
	hosts, mapped := exports.MappedHosts(state)

	if n.site.planted == keepsOpenSessions {
		own[0].Index = math.MaxUint64
	}

	if err := n.targets.Apply(own, hosts, mapped); err != nil {
		n.site.t.Errorf("expected the targets to take the catalog, got %v", err)
	}
}

// record implements targets.Config.Record. Other nodes learn of the opener later, and so does this one.
func (n *node) record(disk ids.Volume, fence uint64, o targets.Opener, done func(error)) {
	n.records = append(n.records, func() {
		switch {
		case n.site.planted == forgetsOpeners:
			done(nil)
		case !n.reachesLeader():
			done(errNoLeader)
		default:
			done(n.site.commit(catalog.OpenTarget{Disk: ids.ID(disk), Opener: catalog.Opener(o), Fence: fence}))
		}
	})
}

func (n *node) commitRecords() {
	for _, commit := range n.records {
		commit()
	}

	n.records = nil
}

func (n *node) serve() {
	for _, v := range n.site.volumes {
		n.targets.Serve(v.id, &mirror{n}, nil)
	}
}

func (n *node) standBy() {
	for _, v := range n.site.volumes {
		n.targets.Standby(v.id)
	}
}

// mirror answers reads until another node serves.
type mirror struct{ node *node }

func (*mirror) Geometry() block.Geometry { return geometry }

func (m *mirror) Submit(r *block.Request) {
	s := m.node.site
	confirmsFalsely := s.planted == admitsWhenDeposed && r.Len == 0

	if s.server != m.node && !confirmsFalsely {
		r.Err = block.ErrEnded
	}

	r.Done(r)
}
