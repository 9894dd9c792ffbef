package advice

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

func roomStories() []story {
	newSiteOfThree := func(t *testing.T) *site { return newSite(t, testsite.Options{Nodes: 3, Pool: memoryPools(t)}) }

	return []story{{"rooms", newSiteOfThree, []step{
		{kind: "room-unset", advises: "pmsapp node set node3", raise: func(s *site) placeholders {
			after("pmsapp node set node1 --room Büro", "pmsapp node set node2 --room BÜRO")(s)
			return placeholders{"WORD": "cellar"}
		}},
		{kind: "room-shared", advises: "pmsapp pool rebalance",
			raise: after("pmsapp volume create vm1 --size 16M --nodes node1,node2")},
	}}}
}

// memoryPools gives each node an empty pool, because no replica is spread into a pool that is 75 % full.
func memoryPools(t *testing.T) func(int) string {
	return func(int) string { return testsite.Tmpfs(t, 1<<30) }
}

// The indexes of the nodes in the two rooms. The witness is in neither.
var roomA, roomB = []int{0, 1}, []int{2, 3}

// writer writes its count into the next block of a volume, again and again.
type writer struct {
	disk  *initiator.Disk
	count atomic.Int64 // of the acknowledged writes
}

const (
	writerBlock  = 4096
	writerBlocks = 4000
)

func numberedBlock(number int64) []byte {
	return bytes.Repeat(binary.BigEndian.AppendUint64(nil, uint64(number+1)), writerBlock/8)
}

func (s *site) startWriter(volume string) *writer {
	s.run("pmsapp lun export " + volume + " --initiator " + hostName)
	w := &writer{disk: s.Login(volume, initiator.DiskConfig{Portals: []string{s.Virtual}, Initiator: hostName})}

	go func() {
		for n := int64(0); n < writerBlocks && await.Sleep(s.Ctx, 200*time.Millisecond); n++ {
			if err := w.disk.WriteAt(s.Ctx, numberedBlock(n), n*writerBlock); err != nil {
				s.Fail(fmt.Errorf("write %d to %s: %w", n, volume, err))
				return
			}

			w.count.Add(1)
		}
	}()

	return w
}

// expectProgress waits for further writes of each writer, and reads back all that were acknowledged.
func (s *site) expectProgress(writers []*writer) {
	s.T.Helper()

	for i, w := range writers {
		count := w.count.Load() + 2
		s.AwaitTrue("further writes", func() bool { return w.count.Load() >= count })

		got := make([]byte, count*writerBlock)
		s.Must(w.disk.ReadAt(s.Ctx, got, 0))

		for n := range count {
			if !bytes.Equal(got[n*writerBlock:][:writerBlock], numberedBlock(n)) {
				s.T.Fatalf("expected write %d of writer %d in its volume, got other bytes", n, i)
			}
		}
	}
}

func (s *site) eachNode(nodes []int, do func(int) error) {
	for _, n := range nodes {
		s.Must(do(n))
	}
}

// allVolumesAreIn tells whether each volume has two replicas in sync, in rooms like "ab".
func allVolumesAreIn(status api.Status, want string) bool {
	return !slices.ContainsFunc(status.Volumes, func(v api.Volume) bool {
		var rooms []string
		for _, n := range status.Nodes {
			if slices.ContainsFunc(v.Replicas, func(r api.Replica) bool { return r.Node == n.Name }) {
				rooms = append(rooms, n.Room)
			}
		}

		return !testsite.InSync(v) || strings.Join(rooms, "") != want
	})
}

func (s *site) awaitSafeRooms() {
	s.T.Helper()

	s.await("a replica of each volume in each room", func(status api.Status) bool {
		return allVolumesAreIn(status, "ab") && !testsite.HasAlert(status, "room-shared") &&
			strings.HasPrefix(status.Safety.RoomsText, "If room a or b fails, no volume stops.")
	})
}

func TestNoVolumeStopsWhenOneOfTwoRoomsFails(t *testing.T) {
	t.Parallel()

	s := newSite(t, testsite.Options{Nodes: 5, Witness: true, Pool: memoryPools(t),
		Change: func(_ int, c *config.Config) { c.Timeouts.ReplaceAfter = 10 * time.Second }})
	for i, room := range []string{"a", "a", "b", "b"} {
		s.run(fmt.Sprintf("pmsapp node set node%d --room %s", i+1, room))
	}

	for _, volume := range []string{"vm1", "vm2", "vm3"} {
		s.run("pmsapp volume create " + volume + " --size 16M")
	}
	s.run("pmsapp snapshot create vm1 --name gold")
	s.run("pmsapp clone create vm1 gold clone")

	writers := []*writer{s.startWriter("vm1"), s.startWriter("vm2"), s.startWriter("vm3"), s.startWriter("clone")}
	s.awaitSafeRooms()

	s.eachNode(roomB, s.Kill)
	s.expectProgress(writers)

	status := s.await("rebuilds in room a", func(status api.Status) bool { return allVolumesAreIn(status, "aa") })
	if testsite.HasAlert(status, "room-shared") {
		t.Error("expected no advice to spread the volumes while the other room is down")
	}

	s.eachNode(roomB, s.Start)
	names := humanize.Names([]string{"clone", "vm1", "vm2", "vm3"})
	s.await("a warning of all volumes", func(status api.Status) bool {
		return slices.ContainsFunc(status.Warnings, func(text string) bool {
			return strings.HasPrefix(text, "replicas of "+names+" share a room, although")
		}) && len(status.Safety.IfRoomFails) == 2 && len(status.Safety.IfRoomFails[0].Volumes) == len(writers)
	})

	t.Log(s.run("pmsapp status"), s.run("pmsapp pool rebalance"))
	s.awaitSafeRooms()
	s.AwaitHealthy()

	s.eachNode(roomA, s.Kill)
	s.expectProgress(writers)
	s.eachNode(roomA, s.Start)
}
