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
	name   string
	key    string // switches the bug on in the program that has faultyChanges
	kind   Kind
	memory bool
}

var plantedFaults = []plantedFault{
	{"the data are not flushed before the answer", "data", PowerAll, false},
	{"nothing of a pool is flushed", "pool", PowerAll, false},
	{"the catalog is not flushed", "catalog", PowerAll, false},
	{"SYNCHRONIZE CACHE flushes nothing", "cache", PowerAll, true},
	{"a replica that restarted passes for one that did not", "restart", PowerAll, true},
	{"digests do not depend on the data", "digests", PowerLeader, false},
	// After a change of the leader, a resync compares the joiner's active regions in full, and here all are active.
	{"a resync learns of only half of the missed blocks", "missed", PowerFollower, false},
}

// faultyChanges put all planted faults into one program, because each build takes a minute.
var faultyChanges = []program.Change{
	insertBefore("replication/replica/replica.go", "return r.afterFlush(before, mark, r.data.Flush())",
		`if altered("data") { return r.afterFlush(before, mark, nil) }`),
	insertBefore("replication/replica/vfs/disk_os.go",
		"return retryOnEINTR(func() error { return unix.Fdatasync(int(o.f.Fd())) })",
		`if altered("pool") { return nil }`),
	// Loops and workers flush by different calls. How many writes each of them gets depends on the machine's load.
	insertAfter("replication/replica/vfs/disk_async.go", "aio.Flush(0, o.f.Fd())",
		`if altered("data") || altered("pool") { r.Request = aio.Read(0, o.f.Fd(), nil, 0) }`),
	insertAfter("cluster/store_journal.go", "mode = os.O_RDWR | syscall.O_DSYNC",
		`if altered("catalog") { mode = os.O_RDWR }`),
	{File: "../../replication/replica/replica_commands.go", Text: "case peer.Flush:\n\t\treturn r.sync()",
		With: `case peer.Flush: if altered("cache") { return nil }; return r.sync()`},
	insertBefore("replication/controller/member_verdict.go", "return x.Incarnation != now",
		`if altered("restart") { return false }`),
	insertAfter("replication/replica/replica_digests.go", "peer.DigestsOf(b, c.Grain)",
		`if altered("digests") { c.Digests = peer.DigestsOf(make([]byte, c.Len), c.Grain) }`),
	insertAfter("replication/replica/intent/missed_grains.go", "at < end; at += grain {",
		`if altered("missed") && at >= (off+end)/2 { break }`),
}

func insertBefore(file, text, statement string) program.Change {
	return program.Change{File: filepath.Join("../..", file), Text: text, With: statement + "\n" + text}
}

func insertAfter(file, text, statement string) program.Change {
	return program.Change{File: filepath.Join("../..", file), Text: text, With: text + "\n" + statement}
}

// TestPlantedFaultsFitTheSources builds nothing, so the merge gate can notice a change that would break TestBites.
func TestPlantedFaultsFitTheSources(t *testing.T) {
	program.CheckChanges(t, faultyChanges...)
}

// TestBites: a daemon that leaves out one flush, or a part of a resync, loses data when the power fails, and the soak
// test notices it. Each bug needs a soak of its own, so they take turns.
func TestBites(t *testing.T) {
	if err := powerdisk.Usable(); err != nil {
		t.Skip(err)
	}
	for _, b := range turn.Pick(t, plantedFaults, 1) {
		t.Run(b.name, func(t *testing.T) {
			began := time.Now()
			done, err := Run(t.Context(), Config{Binary: program.BuildAltered(t, b.key, faultyChanges),
				Disks: program.BuildDisks(t), Dir: t.TempDir(),
				Rounds: 30, Ordered: true, Kinds: []Kind{b.kind}, Memory: b.memory, Replicas: 2, Size: 16 << 20,
				Seed: seed.Of(t), Out: testWriter{t}})
			if err == nil {
				t.Fatalf("%d rounds in %v saw nothing", len(done), time.Since(began))
			}
			t.Logf("seen in round %d: %v", len(done)+1, err)
		})
	}
}
