package admin

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// In these tests node1 survives and forces the quorum, and node2 and the witness return later.

// siteWithWitness starts two storage nodes and a witness.
func siteWithWitness(t *testing.T) site {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts daemons")
	}

	return site{testsite.New(t, testsite.Options{Nodes: 3, Witness: true})}
}

// onNodes does the same to several machines.
func (s site) onNodes(do func(int) error, machines ...int) {
	s.T.Helper()
	for _, i := range machines {
		s.Must(do(i))
	}
}

// insist repeats a command on a machine until it succeeds and its output has the given text.
func (s site) insist(machine int, command, text string) {
	s.T.Helper()
	s.Await(command+" to say "+text, func(context.Context) (bool, error) {
		out, err := pmsapp(s.T, s.Binary, s.Nodes[machine].File, strings.Fields(command)...)
		if err != nil || !strings.Contains(out, text) {
			return false, fmt.Errorf("it says %q, and ends with %v", out, err)
		}

		return true, nil
	})
}

// rejoinOthers starts node2 and the witness, and lets them rejoin without confirming any loss.
func (s site) rejoinOthers() {
	s.T.Helper()
	s.onNodes(s.Start, 1, 2)
	s.warns(0, "superseded", "node2", "node3")
	s.admin("node rejoin node2")
	s.admin("node rejoin node3")
}

// snapshotsOf returns the names of a volume's snapshots that have a prefix.
func (s site) snapshotsOf(volume, prefix string) (names []string) {
	s.T.Helper()
	all, err := s.Client().Snapshots(s.Ctx, volume, api.Page{Prefix: prefix})
	s.Must(err)

	for _, x := range all {
		names = append(names, x.Name)
	}

	return names
}

// expectSnapshot waits for a snapshot whose name has a prefix, and checks the bytes with which it begins.
func (s site) expectSnapshot(machine int, volume, prefix string, want []byte) {
	s.T.Helper()
	s.insist(machine, "snapshot list "+volume, prefix)

	var got bytes.Buffer
	name := s.snapshotsOf(volume, prefix)[0]
	s.run(&got, s.Binary, "snapshot", "read", volume, name, "--length", fmt.Sprint(len(want)), "--config",
		s.Nodes[machine].File)
	if !bytes.Equal(got.Bytes(), want) {
		s.T.Errorf("expected snapshot %s to have the %d bytes that were written, but it has others", name, len(want))
	}
}

// replicaDir returns the directory of a volume's replica on a node.
func replicaDir(v api.Volume, node string) string {
	i := slices.IndexFunc(v.Replicas, func(r api.Replica) bool { return r.Node == node })

	return filepath.Join(v.Replicas[i].Pool, "replicas", v.ID)
}

func TestSplitBrainOfBusySurvivorIsRescued(t *testing.T) {
	s := siteWithWitness(t)
	ours, theirs := content(4096), bytes.Repeat([]byte{7}, 4096)
	s.newLUN("v", 1<<40)
	s.admin("leader transfer node1")
	s.write("v", 0, ours)
	s.settled("v")

	// These writes are never acknowledged, but use up more sequence numbers than the other side will.
	d := login(s.Site, "v")
	s.onNodes(s.Pause, 1, 2)
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()

	var writers sync.WaitGroup
	for i := range int64(32) {
		writers.Go(func() { d.WriteAt(ctx, ours, (i+1)<<23) })
	}

	<-ctx.Done()
	s.onNodes(s.Kill, 0, 1, 2)
	d.Close()
	writers.Wait()

	s.onNodes(s.Start, 1, 2)
	s.write("v", 0, theirs)
	s.onNodes(s.Kill, 1, 2)
	s.onNodes(s.Start, 0)
	s.insist(0, "cluster force-quorum --new-cluster --yes", "leads alone")

	s.onNodes(s.Start, 1, 2)
	s.warns(0, "split-brain", "node2")
	refused(t, s.Binary, s.Nodes[0].File, strings.Fields("node rejoin node2"), "keeps what it has of v.")
	s.admin("node rejoin node2 --yes")
	s.settled("v")
	s.expectSnapshot(0, "v", "rescued-", theirs)
	s.insist(0, "leader transfer node2", "")
	compare(s.Site, "v", ours)
}

func TestRejoinRepairsOnlyCurrentBlocksAndKeepsDeletions(t *testing.T) {
	s := siteWithWitness(t)
	want, files := content(1<<20), map[string]string{}
	for _, name := range []string{"unchanged", "rewritten"} {
		s.newLUN(name, 8<<20)
		s.write(name, 0, want)
		files[name] = filepath.Join(replicaDir(s.settled(name), "node1"), "data")
	}

	s.admin("schedule create often --volumes unchanged --every 24h --keep-last 1")
	s.admin("schedule run often")
	s.admin("snapshot create unchanged --name deleted")
	s.admin("leader transfer node2") // a hand-over clears the write-intent bits
	s.admin("leader transfer node1")
	s.settled("unchanged")
	s.settled("rewritten")
	s.onNodes(s.Kill, 2, 1)

	s.insist(0, "cluster force-quorum --new-cluster --yes", "leads alone")
	s.write("unchanged", 4<<20, want[:4096])
	s.write("rewritten", 8192, bytes.Repeat([]byte{7}, 4096))
	s.admin("snapshot delete unchanged deleted --yes")
	s.admin("schedule run often")

	for _, path := range files {
		f, err := os.OpenFile(path, os.O_WRONLY|os.O_SYNC, 0)
		s.Must(err)
		_, err = f.WriteAt(bytes.Repeat([]byte{'?'}, 4096), 8192)
		s.Must(err)
		s.Must(f.Close())
	}

	s.rejoinOthers()
	s.settled("unchanged")
	s.settled("rewritten")
	s.expectSnapshot(0, "rewritten", "kept-", want)
	s.Await("the repair of node1's block", func(context.Context) (bool, error) {
		got, err := os.ReadFile(files["unchanged"])
		return bytes.HasPrefix(got, want), err
	})

	names := slices.Concat(s.snapshotsOf("unchanged", "often"), s.snapshotsOf("unchanged", "found-"))
	if len(names) != 1 {
		t.Errorf("expected only the schedule's newest snapshot, got %v", names)
	}
}

func TestRejoinKeepsSecondCopyWhenSurvivorDies(t *testing.T) {
	s := siteWithWitness(t)
	old := content(1 << 20)
	sizes := map[string]int64{"resyncing": 8 << 20, "queued": 16 << 20}
	for name, size := range sizes {
		s.newLUN(name, size)
		s.write(name, 0, old)
		s.admin("snapshot create %s --name nightly", name)
	}

	s.onNodes(s.Kill, 2, 1)
	s.insist(0, "cluster force-quorum --new-cluster --yes", "leads alone")
	for name := range sizes {
		s.write(name, 0, bytes.Repeat([]byte{7}, 4096))
	}

	s.admin("resync pause")
	s.rejoinOthers()
	s.insist(0, "event list", "resync-started")
	s.write("resyncing", 4096, bytes.Repeat([]byte{8}, 4096))
	s.AwaitStatus("three voters", func(st api.Status) bool {
		return !slices.ContainsFunc(st.Nodes, func(n api.Node) bool { return !n.Voter })
	})
	s.onNodes(s.Kill, 0)

	for name := range sizes {
		s.insist(1, "volume force "+name+" --replica node2 --incomplete --yes", "")
		s.expectSnapshot(1, name, "nightly", old)
	}

	compare(s.Site, "queued", old)
	s.expectSnapshot(1, "resyncing", "found-", old)
}

func TestRejoinCopiesOnlyWhatWasRewritten(t *testing.T) {
	const size, step = 16 << 20, 100 * 4096
	s := siteWithWitness(t)
	want := content(size)
	s.newLUN("v", size)
	s.write("v", 0, want)
	s.admin("leader transfer node2") // a hand-over clears the write-intent bits
	s.admin("leader transfer node1")
	s.settled("v")

	s.onNodes(s.Kill, 2, 1)
	s.insist(0, "cluster force-quorum --new-cluster --yes", "leads alone")
	host := login(s.Site, "v")
	for off := 0; off < size; off += step {
		copy(want[off:], bytes.Repeat([]byte{7}, 4096))
		s.Must(host.WriteAt(t.Context(), want[off:off+4096], int64(off)))
	}
	host.Close()

	s.rejoinOthers()
	s.settled("v")
	s.insist(0, "event list", "164 KiB written")
	s.insist(0, "leader transfer node2", "")
	compare(s.Site, "v", want)
}

func TestLeftoverReplicaIsListedAndDeleted(t *testing.T) {
	s := siteWithWitness(t)
	s.newLUN("v", 8<<20)
	s.write("v", 0, content(1<<20))
	dir, saved := replicaDir(s.settled("v"), "node2"), filepath.Join(t.TempDir(), "replica")

	s.run(nil, "cp", "-a", dir, saved)
	s.admin("volume replica remove v --node node2 --yes")
	s.Await("the deletion of the replica", func(context.Context) (bool, error) {
		log, err := os.ReadFile(s.Nodes[0].Log)
		return bytes.Contains(log, []byte("event=replica-deleted")), err
	})
	s.Must(s.Terminate(1, local.Timeout))
	s.run(nil, "cp", "-a", saved, dir)
	s.onNodes(s.Start, 1)

	s.insist(0, "pool leftover list", "MiB")
	s.insist(0, "status", "pmsapp pool leftover delete")
	refused(t, s.Binary, s.Nodes[0].File, strings.Fields("pool leftover delete v --node node2"), "--yes")
	refused(t, s.Binary, s.Nodes[0].File, strings.Fields("pool leftover delete v --node node1 --yes"), "no leftover")
	s.admin("pool leftover delete v --node node2 --yes")

	if _, err := os.Stat(dir); !os.IsNotExist(err) {
		t.Errorf("expected the leftover's directory to be gone, got %v", err)
	}
}
