package pools

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/storage/blockdev"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/poolfs"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// This file translates the path of an encrypted pool's disk to its dm-crypt mapping, before the replica store opens it.
// All else in this package knows only the paths of the disks.

// Mapper encrypts the disks of pools, and opens and closes their dm-crypt mappings. luks.Devices implements it.
type Mapper interface {
	Map(path string) (string, error)
	Mappings() []string
	MapOrResize(path string) error
	Release(mapping string) error
	MayMake(path string) error
	Prepare(path string) (mayMake bool, err error)
}

// mappingIdleTimeout is how long a dm-crypt mapping is kept after it was used to inspect a disk, unless its pool is
// opened.
const mappingIdleTimeout = 10 * time.Second

// mappings wraps a ReplicaStore and a machine, and passes them the dm-crypt mapping in place of the path of an
// encrypted disk.
type mappings struct {
	ReplicaStore
	machine
	mapper Mapper

	mu    sync.Mutex          // guards known and its values; never held during I/O
	known map[string]*mapping // by their paths
}

type mapping struct {
	name string    // the path under which its pool was opened
	used time.Time // when it was last asked for
	size int64     // the size of its disk at the last call of MapOrResize
}

// UseMapper makes the pools use a Mapper. It is called before OpenAll.
func (p *Pools) UseMapper(mapper Mapper) {
	p.mappings = &mappings{ReplicaStore: p.replicas, machine: p.machine, mapper: mapper, known: map[string]*mapping{}}
	// left by a former process; they are closed unless their pools are opened again
	for _, left := range mapper.Mappings() {
		p.mappings.known[left] = &mapping{used: time.Now()}
	}
	p.replicas, p.machine = p.mappings, p.mappings
}

// Inspect describes what is at a path, as replica.Inspect does, and also looks into encrypted pools. On an encrypted
// node it refuses a path at which a new pool would be unencrypted. It returns ErrInUse for a pool that is open, unless
// the function isOwn says that this node has it.
func (p *Pools) Inspect(path string, isOwn func(ids.Pool) bool) (found replica.PathInfo, err error) {
	inner := path
	if p.mappings != nil {
		if inner, err = p.mappings.mapPath(path, false); err != nil {
			return found, err
		}
	}
	found, err = replica.Inspect(inner)
	if header, _ := errors.AsType[poolfs.Encrypted](err); header.Unfinished {
		err = nil
	}
	if err == nil && !isOwn(found.Pool) {
		err = InUse(inner)
	}
	if err == nil && found.Pool.IsZero() && p.mappings != nil {
		err = p.mappings.mapper.MayMake(path)
	}
	found.IsUnencrypted = p.mappings != nil && !found.Pool.IsZero() && !blockdev.Under("/", inner).Encrypted()
	return found, err
}

func (m *mappings) mapPath(name string, opens bool) (string, error) {
	inner, err := m.mapper.Map(name)
	if err == nil && inner != name {
		opens = opens && !m.isOpen(inner)
		m.mu.Lock()
		defer m.mu.Unlock()
		x := cmp.Or(m.known[inner], &mapping{})
		if m.known[inner], x.used = x, time.Now(); opens {
			x.name = name
		}
	}
	return inner, err
}

func (m *mappings) isOpen(inner string) bool {
	return slices.ContainsFunc(m.ReplicaStore.Pools(), func(p replica.PoolInfo) bool { return p.Path == inner })
}

func (m *mappings) inspect(name string, progress replica.Progress) (replica.PathInfo, error) {
	inner, err := m.mapPath(name, false)
	if err != nil {
		return replica.PathInfo{Device: true, Free: -1}, err
	}
	return m.machine.inspect(inner, progress)
}

func (m *mappings) AddPoolWithProgress(path string, may bool, progress replica.Progress) (_ ids.Pool, err error) {
	if may {
		if may, err = m.mapper.Prepare(path); err != nil {
			return ids.Pool{}, err
		}
	}
	inner, err := m.mapPath(path, true)
	if err != nil {
		return ids.Pool{}, err
	}
	return m.ReplicaStore.AddPoolWithProgress(inner, may, progress)
}

func (m *mappings) OpenPool(path string, id ids.Pool, progress replica.Progress) error {
	inner, err := m.mapPath(path, true)
	if err != nil {
		return err
	}
	return m.ReplicaStore.OpenPool(inner, id, progress)
}

func (m *mappings) Pools() []replica.PoolInfo {
	all := m.ReplicaStore.Pools()
	m.mu.Lock()
	defer m.mu.Unlock()
	for i, p := range all {
		if x := m.known[p.Path]; x != nil {
			all[i].Path = cmp.Or(x.name, p.Path)
		}
	}
	return all
}

// maintain lets the mappings of open pools grow with their disks, and closes idle mappings without an open pool, so
// that their disks are released.
func (m *mappings) maintain(context.Context) (failed error) {
	m.mu.Lock()
	all := map[string]mapping{}
	for path, x := range m.known {
		all[path] = *x
	}
	m.mu.Unlock()
	for path, x := range all {
		isOpen := m.isOpen(path)
		size, err := blockdev.Under("/", x.name).Size(), error(nil)
		switch {
		case isOpen && size > x.size:
			err = m.mapper.MapOrResize(x.name)
		case !isOpen && time.Since(x.used) > mappingIdleTimeout:
			err = m.mapper.Release(path)
		default:
			continue
		}
		m.mu.Lock()
		if failed = errors.Join(failed, err); err == nil && isOpen {
			m.known[path].size = size
		} else if err == nil {
			delete(m.known, path)
		}
		m.mu.Unlock()
	}
	return failed
}

// MappingLoop returns the loop that resizes and closes the mappings. Only a node with an encrypted state needs it.
func (p *Pools) MappingLoop() base.Loop {
	return base.Loop{Name: "mappings", Every: 2 * time.Second, StopTimeout: time.Second, Step: p.mappings.maintain}
}
