package soak

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/seed"
	"github.com/pmsapp/pmsapp/systemtest/rig/powerdisk"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/turn"
)

// plantedFault is a bug, and the kinds of rounds that must notice it.
type plantedFault struct {
	name    string
	changes []program.Change
	kinds   []Kind
	memory  bool
}

func plantedFaults() []plantedFault {
	change := func(file, right, wrong string) []program.Change {
		return []program.Change{{File: filepath.Join("../..", file), Text: right, With: wrong}}
	}
	// Loops and workers flush by different calls. How many writes each of them gets depends on the machine's load.
	onLoops := change("replication/replica/vfs/disk_async.go", "aio.Flush(0, o.f.Fd())",
		"aio.Read(0, o.f.Fd(), nil, 0)")
	return []plantedFault{
		{"the data are not flushed before the answer", append(change("replication/replica/replica.go",
			"mark, r.data.Flush())", "mark, nil)"), onLoops...), []Kind{PowerAll}, false},
		{"nothing of a pool is flushed", append(change("replication/replica/vfs/disk_os.go",
			"return retryOnEINTR(func() error { return unix.Fdatasync(int(o.f.Fd())) })", "return nil"), onLoops...),
			[]Kind{PowerAll}, false},
		{"the catalog is not flushed", change("cluster/store_journal.go", "mode = os.O_RDWR | syscall.O_DSYNC",
			"mode = os.O_RDWR"), []Kind{PowerAll}, false},
		{"SYNCHRONIZE CACHE flushes nothing", change("replication/replica/replica_commands.go",
			"	case peer.Flush:\n		return r.sync()\n", "	case peer.Flush:\n		return nil\n"),
			[]Kind{PowerAll}, true},
		{"a replica that restarted passes for one that did not", change("replication/controller/member_verdict.go",
			"return x.Incarnation != now", "return false"), []Kind{PowerAll}, true},
		{"digests do not depend on the data", change("replication/replica/replica_digests.go",
			"peer.DigestsOf(b, c.Grain)", "peer.DigestsOf(make([]byte, c.Len), c.Grain)"), []Kind{PowerLeader}, false},
		// After a change of the leader, a resync compares the joiner's active regions in full, and here all are active.
		{"a resync learns of only half of the missed blocks", change("replication/replica/intent/missed_grains.go",
			"at < end; at += grain {", "at < (off+end)/2; at += grain {"), []Kind{PowerFollower}, false},
	}
}

// TestPlantedFaultsFitTheSources builds nothing, so the merge gate can notice a change that would break TestBites.
func TestPlantedFaultsFitTheSources(t *testing.T) {
	for _, fault := range plantedFaults() {
		program.CheckChanges(t, fault.changes...)
	}
}

// TestBites: a daemon that leaves out one flush, or a part of a resync, loses data when the power fails, and the soak
// test notices it. The program is built with a changed source file that has the bug. Building and noticing takes about
// a minute for each of these bugs, so they take turns.
func TestBites(t *testing.T) {
	if err := powerdisk.Usable(); err != nil {
		t.Skip(err)
	}
	for _, b := range turn.Pick(t, plantedFaults(), 1) {
		t.Run(b.name, func(t *testing.T) {
			began := time.Now()
			done, err := Run(t.Context(), Config{Binary: program.BuildChanged(t, b.changes...),
				Disks: program.BuildDisks(t), Dir: t.TempDir(),
				Rounds: 30, Ordered: true, Kinds: b.kinds, Memory: b.memory, Replicas: 2, Size: 16 << 20,
				Seed: seed.Of(t), Out: testWriter{t}})
			if err == nil {
				t.Fatalf("%d rounds in %v saw nothing", len(done), time.Since(began))
			}
			t.Logf("seen in round %d: %v", len(done)+1, err)
		})
	}
}
