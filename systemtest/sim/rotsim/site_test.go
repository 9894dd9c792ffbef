package rotsim

import (
	"context"
	"crypto/sha256"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/sim"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/mirror"
)

const (
	sectorSize = 512
	blockSize  = 4096     // It has one checksum.
	chunkSize  = 16 << 10 // Copy-on-write saves it as a whole.
	regionSize = 128 << 10
	volumeSize = 3 * regionSize
	blocks     = volumeSize / blockSize

	stateDir = "/state"
	poolDir  = "/pool"
)

var volumeID = ids.Volume{1}

// site is a cluster with one volume, which has a replica on each node. There is one catalog, as if witnesses always
// kept the quorum. One goroutine plays the host, the admin and the faults, and it alone uses the fields above mu.
type site struct {
	t        *testing.T
	rand     *sim.Rand
	began    time.Time
	tunables mirror.Tunables
	nodes    []*node
	leader   *process // nil if there is none
	victim   *node    // the only node whose disk corrupts blocks, until all is repaired
	hot      []int    // the blocks that are written most often
	oracle   *oracle
	stats    map[string]int

	mu         sync.Mutex // guards the fields below, and node.process
	delays     *sim.Rand
	state      *catalog.State
	rolledBack ids.ID // the snapshot at which the last rollback has ended
	trace      []string
}

// newSite returns a site whose volume is full of data, and at rest.
func newSite(t *testing.T, seed uint64, stats map[string]int) *site {
	r := sim.NewRand(seed)
	s := &site{t: t, rand: r, began: time.Now(), stats: stats, delays: sim.NewRand(r.Uint64()), state: catalog.Empty()}
	s.oracle = newOracle(s.fail, stats)
	t.Cleanup(s.close)

	expiry := r.Between(time.Second, 4*time.Second)
	s.tunables = mirror.Tunables{Hold: 3 * time.Second, IntentExpiry: expiry, MaxIntentExpiry: expiry,
		Chunk: []int64{chunkSize, 64 << 10, regionSize}[r.Intn(3)]}

	for range 4 {
		first := r.Intn(blocks - 2)
		s.hot = append(s.hot, first, first+1, first+2)
	}

	s.must(s.apply(catalog.Bootstrap{Cluster: ids.Cluster{1}, Lineage: ids.Lineage{1},
		Admin: make([]byte, sha256.Size)}))

	for range 2 + r.Weighted([]int{3, 1}) {
		s.addNode()
	}

	s.must(s.apply(catalog.FinishUpgrade{To: catalog.Version}))
	s.createVolume()

	return s
}

func (s *site) addNode() {
	number := len(s.nodes) + 1
	n := &node{name: fmt.Sprint("node", number), id: ids.Node{byte(number)}, disk: newDisk(s.rand.Uint64())}

	s.mu.Lock()
	s.nodes = append(s.nodes, n)
	s.mu.Unlock()

	s.start(n)
	s.must(s.apply(catalog.PutNode{Node: catalog.Node{ID: n.id, Name: n.name, Version: catalog.Version,
		Pools: []catalog.Pool{{ID: n.pool, Path: poolDir}}}}))
}

func (s *site) createVolume() {
	s.elect()
	time.Sleep(time.Second)

	v := catalog.Volume{ID: volumeID, Lineage: ids.Lineage{2}, Name: "v", Size: volumeSize, Region: regionSize,
		Logical: sectorSize}
	_, err := s.leader.controller.CreateVolume(s.t.Context(),
		controller.CreateVolume{Volume: v, Replicas: len(s.nodes), Space: s.Space(s.t.Context())})
	s.must(err)

	time.Sleep(time.Second)

	// Each block has former bytes from the start.
	for range 2 {
		if !s.write(0, s.oracle.newData(0, volumeSize)) {
			s.fail("expected that the new volume can be written")
		}
	}

	if !s.rest() {
		s.fail("expected that the new volume comes to rest")
	}
}

func (s *site) close() {
	for _, n := range s.nodes {
		if n.process != nil {
			n.process.mount.endAfter(0, killed)
			<-n.process.ended
		}
	}

	time.Sleep(time.Minute) // Timers of the ended processes expire.
}

func (s *site) must(err error) {
	if err != nil {
		s.fail("expected no error, got %v", err)
	}
}

// fail ends the run, and shows what has happened.
func (s *site) fail(format string, args ...any) {
	s.mu.Lock()
	trace := strings.Join(s.trace, "\n")
	s.mu.Unlock()

	s.t.Fatalf("%s\n\nthe events of the run:\n%s", fmt.Sprintf(format, args...), trace)
}

func (s *site) log(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.trace = append(s.trace, fmt.Sprintf("%9.4f ", time.Since(s.began).Seconds())+fmt.Sprintf(format, args...))
}

// delay returns how long a message takes.
func (s *site) delay() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.delays.Long(200*time.Microsecond, 5*time.Millisecond, 0.02)
}

func (s *site) apply(body catalog.Body) error {
	_, err := s.commit(body)
	return err
}

// commit applies a command to the catalog, and tells the controllers.
func (s *site) commit(body catalog.Body) (result catalog.Result, err error) {
	s.mu.Lock()
	before := s.state.Volumes[volumeID]

	entry, err := s.state.Encode(catalog.Command{Body: body, Time: time.Now()})
	if err == nil {
		s.state, result, err = catalog.Apply(s.state, s.state.Index+1, entry)
	}
	if err != nil {
		err = s.state.Rejected(err, body)
	}

	after := s.state.Volumes[volumeID]
	if before.Rollback != nil && after.Rollback == nil {
		s.rolledBack = before.Rollback.To
	}

	s.oracle.noteMembers(after.InSync)
	s.mu.Unlock()

	if !slices.Equal(before.InSync, after.InSync) {
		s.log("  in sync: %v", s.namesOf(after.InSync))
	}

	for _, p := range s.running() {
		p.controller.ViewChanged()
	}

	return result, err
}

func (s *site) namesOf(places []catalog.Place) (names []string) {
	for _, p := range places {
		names = append(names, s.node(p.Node).name)
	}

	return names
}

func (s *site) node(id ids.Node) *node { return s.nodes[id[0]-1] }

func (s *site) catalog() *catalog.State {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.state
}

func (s *site) volume() catalog.Volume           { return s.catalog().Volumes[volumeID] }
func (s *site) allSnapshots() []catalog.Snapshot { return s.catalog().Snapshots[volumeID] }

// snapshots returns the snapshots that the admin has made.
func (s *site) snapshots() []catalog.Snapshot {
	return slices.DeleteFunc(slices.Clone(s.allSnapshots()), s.isMadeByCluster)
}

func (s *site) isMadeByCluster(x catalog.Snapshot) bool { return s.oracle.snapshots[x.ID] == nil }

// running returns the processes that have not ended.
func (s *site) running() (all []*process) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, n := range s.nodes {
		if n.isOn() {
			all = append(all, n.process)
		}
	}

	return all
}

// isWhole tells whether all nodes run, and all replicas are in sync.
func (s *site) isWhole() bool {
	return len(s.running()) == len(s.nodes) && len(s.volume().InSync) == len(s.nodes)
}

// await waits for a condition, and tells whether it has become true in time.
func (s *site) await(limit time.Duration, isTrue func() bool) bool {
	deadline := time.Now().Add(limit)

	for pause := 5 * time.Millisecond; !isTrue(); pause = min(2*pause, 2*time.Second) {
		if time.Now().After(deadline) {
			return false
		}

		time.Sleep(pause)
	}

	return true
}

// replicaFile returns the path of one of the files of a replica.
func replicaFile(name string) string { return path.Join(poolDir, "replicas", volumeID.String(), name) }

// The following methods implement controller.Cluster. Only the site chooses leaders.

func (s *site) TransferLeadership(context.Context, ids.Node) error { return controller.ErrNoTarget }

func (s *site) Report(context.Context, ids.Node) (controller.Report, error) {
	return controller.Report{}, nil
}

func (s *site) Space(context.Context) (all []controller.Space) {
	for _, n := range s.catalog().View().Nodes {
		all = append(all, controller.Space{Node: n.ID, Pool: s.node(n.ID).pool, Free: 1 << 40})
	}

	return all
}
