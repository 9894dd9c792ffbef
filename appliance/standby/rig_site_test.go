package standby

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/appliance/site"
	"github.com/pmsapp/pmsapp/appliance/volumes/ledger"
	"github.com/pmsapp/pmsapp/appliance/volumes/sharetree"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/snapshot"
)

// simSite is a cluster of one node, with the real catalog and volumes in memory.
type simSite struct {
	w      *world
	name   string
	place  catalog.Place
	st     *catalog.State
	leader *simLeader
	clock  simClock
	disks  map[ids.Volume]*simDisk
	frozen map[ids.ID]content // the content of each snapshot that was ever made
	free   int64              // of a pool of poolSize bytes; each write takes from it
	// units has the units that writes have allocated, if the pool is a whole disk. It does not tell volumes apart.
	units map[int64]bool

	// stateMu lets a test change the site during one rollback, while the leader looks for further work.
	stateMu sync.Mutex
	// applyMu lets a call watch the state, while another one applies a command.
	applyMu sync.Mutex

	isPoolSilent bool
	otherPools   []Pool     // of further nodes, which get no replicas
	createdOn    []ids.Node // the nodes that were named for the newest standby volume

	unserved       map[ids.Volume]bool // these volumes get no snapshot
	unreadable     map[ids.Volume]block.Extent
	undrainable    ids.Volume // the I/O of its hosts does not end
	inUse          []string
	waiting        []string
	waitingClients []string
	isRunning      bool // another storage node has had a leader
	events         []event.Event
	commands       int
	lastBody       catalog.Body
}

const poolSize = 100 << 30

func (w *world) newSite(name string) *simSite {
	s := &simSite{w: w, name: name, st: catalog.Empty(), place: catalog.Place{Node: ids.NewNode(), Pool: ids.NewPool()},
		disks: map[ids.Volume]*simDisk{}, frozen: map[ids.ID]content{}, free: poolSize,
		unserved: map[ids.Volume]bool{}, unreadable: map[ids.Volume]block.Extent{}}
	s.do(catalog.Bootstrap{Cluster: ids.NewCluster(), Lineage: ids.NewLineage(), Admin: make([]byte, 32)},
		catalog.PutNode{Node: catalog.Node{ID: s.place.Node, Name: name, Version: catalog.Version, Address: name +
			":7460",
			API: name + ":7443", Portal: name + ":3260", PeerPortal: name + ":3260",
			Pools: []catalog.Pool{{ID: s.place.Pool, Path: "/pool"}}}},
		catalog.FinishUpgrade{To: catalog.Version}, catalog.SetClusterName{Name: name})
	s.elect()
	return s
}

// apply applies a command as a node does, and checks the invariants.
func (s *simSite) apply(c catalog.Command) (r catalog.Result, err error) {
	c.Time = s.clock.date()
	entry, err := s.st.Encode(c)
	if err != nil {
		return r, err
	}

	s.applyMu.Lock()
	before := s.st
	s.st, r, err = catalog.Apply(before, before.Index+1, entry)
	s.applyMu.Unlock()

	if err == nil {
		s.w.check(s, before, c.Body)
		s.commands, s.lastBody = s.commands+1, c.Body
	}
	return r, err
}

func (s *simSite) do(commands ...catalog.Body) {
	for _, b := range commands {
		if _, err := s.apply(catalog.Command{Body: b}); err != nil {
			s.w.fail("%s: %T: %v", s.name, b, err)
		}
	}
}

// elect begins a new epoch with a new Manager. Some of the writes that were not flushed are lost.
func (s *simSite) elect() {
	if s.leader != nil {
		s.leader.isDead = true
	}
	for _, v := range s.st.AllVolumes() {
		s.disks[v.ID].crash(s.w.rand)
	}
	s.do(catalog.TakeOver{Node: s.place.Node, Epoch: s.st.Epoch + 1})
	s.serve()
	l := &simLeader{simSite: s}
	trees := sharetree.New(sharetree.Config{Cluster: l, Log: slog.New(slog.DiscardHandler),
		Open: func(ctx context.Context, x catalog.Snapshot) (sharetree.Snapshot, error) {
			return l.OpenSnapshot(ctx, x)
		}})
	l.m = New(Config{Requests: requests.Proposer{Cluster: l, Settle: func(context.Context) {}}, Node: l,
		Ledger: ledger.New(nil, nil, nil), Date: s.clock.date, Trust: s.clock.trust, Trees: trees,
		Log: slog.New(slog.DiscardHandler), Event: func(e event.Event) { s.events = append(s.events, e) },
		ExportLUN: 1,
		Caller:    func(ctx context.Context) api.Caller { c, _ := ctx.Value(callerKey{}).(api.Caller); return c },
		Dial:      func(addresses []string, token string) (Line, error) { return s.w.dial(l, addresses, token) }})
	l.m.workers, l.m.quickBytes, s.leader = 1, s.w.quickBytes, l
}

func (s *simSite) serve() {
	served := catalog.RecordServed{Epoch: s.st.Epoch}
	for _, v := range s.st.Volumes {
		if !v.Foreign && v.LastServed != s.st.Epoch {
			served.Volumes = append(served.Volumes, catalog.VolumeVersion{Volume: v.ID, Version: v.Version})
		}
	}
	if len(served.Volumes) > 0 {
		s.do(served)
	}
}

func (s *simSite) create(v catalog.Volume, size int64) error {
	v.Lineage, v.Region, v.Replicas = ids.NewLineage(), 1<<20, []catalog.Place{s.place}
	v.Size, v.Padding = catalog.PaddedSize(size)
	_, err := s.apply(catalog.Command{Body: catalog.CreateVolume{Epoch: s.st.Epoch, Volume: v}})
	if err == nil {
		s.disks[v.ID] = &simDisk{live: content{}, durable: content{}}
		if v.Source != nil {
			s.disks[v.ID].live = maps.Clone(s.frozen[v.Source.Snapshot])
			s.disks[v.ID].flush()
		}
		s.serve()
	}
	return err
}

func (s *simSite) grow(id ids.Volume, visible int64) error {
	v := s.st.Volumes[id]
	b := catalog.ResizeVolume{Epoch: s.st.Epoch, Volume: id, Version: v.Version}
	b.Size, b.Padding = v.GrownSize(visible)
	_, err := s.apply(catalog.Command{Body: b})
	return err
}

// force lets a volume go on with a replica that has other content.
func (s *simSite) force(id ids.Volume) {
	v := s.st.Volumes[id]
	s.do(catalog.ForceVolume{Epoch: s.st.Epoch, Volume: id, Version: v.Version, Place: s.place, From: v.Lineage,
		Lineage: ids.NewLineage()})
	s.disks[id].fill(s.w.rand.Int64N(guestChunks)*chunkSize, s.w.rand.Uint64())
	s.serve()
}

// newLineage continues from a restored catalog, and forces all its volumes to their replicas as they are.
func (s *simSite) newLineage(st *catalog.State) {
	s.st = st
	n := st.Nodes[s.place.Node]
	s.do(catalog.PutNode{Node: n})
	s.elect()
	for _, v := range st.AllVolumes() {
		s.do(catalog.ForceVolume{Epoch: s.st.Epoch, Volume: v.ID, Version: v.Version, Place: s.place, From: v.Lineage,
			Lineage: ids.NewLineage()})
	}
	s.serve()
}

// simLeader is one leadership of a site. It is the Cluster and the Node of its Manager.
type simLeader struct {
	*simSite
	m      *Manager
	isDead bool
}

var errDead = errors.New("the leader is dead")

// step counts a step at which a fault can strike, and returns an error if the leader is dead afterwards.
func (l *simLeader) step() error {
	if !l.isDead {
		l.w.strike()
	}
	if l.isDead {
		return errDead
	}
	return nil
}

func (l *simLeader) State() *catalog.State {
	l.stateMu.Lock()
	defer l.stateMu.Unlock()

	l.applyMu.Lock()
	defer l.applyMu.Unlock()

	return l.st
}

func (l *simLeader) Self() ids.Node                          { return l.place.Node }
func (l *simLeader) Liveness() map[ids.Node]cluster.Liveness { return nil }
func (l *simLeader) IsLeader() bool                          { return !l.isDead }
func (l *simLeader) Secret(purpose string) []byte            { return []byte(l.name + purpose) }
func (l *simLeader) Used(v catalog.Volume) (int64, bool) {
	if v.Source != nil {
		return int64(len(l.disks[v.ID].live.differences(l.frozen[v.Source.Snapshot]))) * chunkSize, true
	}

	return int64(len(l.disks[v.ID].live)) * chunkSize, true
}

func (l *simLeader) SnapshotBytes(x catalog.Snapshot) int64 {
	all, next := l.st.Snapshots[x.Volume], l.disks[x.Volume].live
	if i := slices.IndexFunc(all, func(o catalog.Snapshot) bool { return o.ID == x.ID }); i+1 < len(all) {
		next = l.frozen[all[i+1].ID]
	}

	return int64(len(l.frozen[x.ID].differences(next))) * chunkSize
}

func (l *simLeader) IsSiteRunning(context.Context) bool                     { return l.isRunning }
func (l *simLeader) WaitingClients(context.Context) []string                { return l.waitingClients }
func (l *simLeader) Pace(ctx context.Context, _ int64) error                { return ctx.Err() }
func (l *simLeader) WaitingHosts(context.Context) []string                  { return l.waiting }
func (l *simLeader) Call(context.Context, ids.Node, string, any, any) error { return errDead }

func (l *simLeader) Propose(_ context.Context, c catalog.Command) (r catalog.Result, err error) {
	if err := l.step(); err != nil {
		return r, err
	}
	r, err = l.apply(c)
	if b, isRestore := c.Body.(catalog.RestoreVolume); isRestore && err == nil {
		l.do(catalog.RecordServed{Epoch: l.st.Epoch,
			Volumes: []catalog.VolumeVersion{{Volume: b.Volume, Version: l.st.Volumes[b.Volume].Version}}})
	}
	if dead := l.step(); dead != nil {
		return r, dead
	}
	return r, err
}

// treeOffset is where the snapshots of a share have their file tree.
const treeOffset = guestChunks * chunkSize

func (l *simLeader) Snapshot(ctx context.Context, volumes []ids.Volume, b catalog.TakeSnapshot) error {
	b.Epoch, b.Time = l.st.Epoch, l.clock.date()
	for _, id := range volumes {
		v, d := l.st.Volumes[id], l.disks[id]
		if l.unserved[id] {
			return &controller.VolumesError{Volumes: []ids.Volume{id}, Err: controller.ErrNotServed}
		}
		p := catalog.SettledPoint{ID: ids.New(), Volume: id, Version: v.Version, Settled: []ids.Pool{l.place.Pool}}
		if v.Share {
			image := filetree.NewImage(treeWriter{d})
			if err := image.Finish(l.st.Trees[id]); err != nil {
				return err
			}
			p.Files = &catalog.TreeImageLocation{Parts: []filetree.Span{{Vol: treeOffset, Len: image.Size()}},
				Size: image.Size(), Clock: time.Now().UnixNano()}
		}
		d.flush()
		b.Points, l.frozen[p.ID] = append(b.Points, p), maps.Clone(d.live)
	}
	_, err := l.Propose(ctx, catalog.Command{Body: b})
	return err
}

func (l *simLeader) OpenSnapshot(_ context.Context, x catalog.Snapshot) (Snapshot, error) {
	return simSnapshot{l.simSite, x}, l.step()
}

func (l *simLeader) EstimateRollback(ctx context.Context, x catalog.Snapshot, discarded []catalog.Snapshot,
	verify bool) ([]snapshot.MemberSpace, error) {
	space, isLost := l.spaceToRollBack(x, discarded), l.unreadable[x.Volume].Len > 0
	members, before := []snapshot.MemberSpace{space}, l.w.beforeEstimate

	if before != nil {
		if err := before(ctx); err != nil {
			return nil, err
		}
	}
	if verify && isLost && space.Lacks() == 0 {
		return members, &snapshot.MemberError{Node: space.Node, Err: snapshot.ErrLost}
	}

	return members, nil
}

// spaceToRollBack needs space for all that differs, unless each later snapshot is discarded.
func (l *simLeader) spaceToRollBack(x catalog.Snapshot, discarded []catalog.Snapshot) snapshot.MemberSpace {
	space, all := snapshot.MemberSpace{Node: l.place.Node}, l.st.Snapshots[x.Volume]
	space.Size, space.Free = poolSize, l.free

	if all[len(all)-1-len(discarded)].ID != x.ID {
		space.Growth = int64(len(l.frozen[x.ID].differences(l.disks[x.Volume].live))) * chunkSize
		space.Needs = space.Growth
	}

	return space
}

func (l *simLeader) RollBackInPlace(ctx context.Context, x catalog.Snapshot) error {
	space := l.spaceToRollBack(x, nil)
	defer func() { l.free = space.Free - space.Growth }()

	return simSnapshot{l.simSite, x}.Rollback(ctx, simDevice{l, x.Volume}, snapshot.RollbackOptions{})
}

func (l *simLeader) Device(_ context.Context, v ids.Volume) (block.Device, error) {
	return simDevice{l, v}, l.step()
}

func (l *simLeader) CreateVolume(_ context.Context, v catalog.Volume, size int64, on []ids.Node) error {
	if err := l.step(); err != nil {
		return err
	}
	l.createdOn = on
	return l.create(v, size)
}

func (l *simLeader) GrowVolume(_ context.Context, v ids.Volume, size int64) error {
	if err := l.step(); err != nil {
		return err
	}
	return l.grow(v, size)
}

func (l *simLeader) PurgeVolume(ctx context.Context, v ids.Volume) error {
	_, err := l.Propose(ctx, catalog.Command{Body: catalog.DeleteVolume{Epoch: l.st.Epoch, Volume: v,
		Version: l.st.Volumes[v].Version}})
	return err
}

// The advice for space is as long as that of a real node with an NVMe disk.
const (
	diskPath       = "/dev/disk/by-id/nvme-Samsung_SSD_990_PRO_with_Heatsink_4TB_S7DSNJ0X000000A_1"
	replaceCommand = "pmsapp pool replace node1 " + diskPath + " /dev/disk/by-id/NEW"
)

func (*simLeader) SpaceHint(_ context.Context, places []catalog.Place, lacks int64) string {
	return fmt.Sprintf("add %d bytes to one of %d pools; pool %s of node1 needs more space. Enlarge the pool to "+
		"5 TiB, or replace it by a disk of at least that size: %s", lacks, len(places), diskPath, replaceCommand)
}

func (l *simLeader) Pools(context.Context) []Pool {
	if l.isPoolSilent {
		return l.otherPools
	}

	p := Pool{Place: l.place, Size: poolSize, Free: l.free}
	if points := l.st.Pairing.Points; l.w.planted == pruneForSpace && p.spare(reservePercent) <= 0 && len(points) > 0 {
		l.do(catalog.DeletePoints{Points: []ids.ID{points[0].ID}})
	}
	return append([]Pool{p}, l.otherPools...)
}

func (l *simLeader) InUse(context.Context, []catalog.Volume) ([]string, error) { return l.inUse, nil }

func (l *simLeader) WithoutHosts(_ context.Context, volumes []catalog.Volume,
	commit func([]catalog.ServedVolume) error) error {
	var served []catalog.ServedVolume
	for _, v := range volumes {
		if v.ID == l.undrainable {
			return api.ErrBusy
		}
		served = append(served, catalog.ServedVolume{Volume: v.ID, Serving: v.Servings})
	}
	return commit(served)
}

func (l *simLeader) RestoreSite(_ context.Context, _ string, _ site.Site) (site.Outcome, error) {
	return site.Outcome{}, l.step()
}

func (l *simLeader) Token(secret [32]byte) (string, error) {
	return api.AccessToken(&x509.Certificate{Raw: []byte(l.name)}, secret), nil
}

// hasEvent reports whether the site has written an event of a kind.
func (s *simSite) hasEvent(k event.Kind) bool {
	return slices.ContainsFunc(s.events, func(e event.Event) bool { return e.Kind == k })
}
