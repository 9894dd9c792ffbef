package targets_test

import (
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

func TestWaitingVolumeLeavesOthersRoomInTheWindow(t *testing.T) {
	onSlowLink(t, func(l *slowLink) {
		l.do(command(peer.Write, quiet, 4096))
		l.node.setLatency(2, time.Second)
		done := l.load(command(peer.Write, 2, 512), 300)
		time.Sleep(3500 * ms)

		if _, took := l.do(command(peer.Write, quiet, 4096)); took > 50*ms {
			t.Errorf("a write took %v, want it not to wait for a place in the window", took)
		}
		if got := done.Load() / 512; got < 250 {
			t.Errorf("the other volume has completed %d writes, want at least 250", got)
		}
	})
}

func TestWaitAtTheDiskReachesTheLeader(t *testing.T) {
	onSlowLink(t, func(l *slowLink) {
		for _, want := range []peer.DiskWait{
			{Took: 70 * ms, Neighbour: ids.Volume{2, 15: 9}, Excused: 30 * ms, Mirrored: 40 * ms, PerMB: 9 * ms},
			{Took: 70 * ms},
			{PerMB: 9 * ms},
			{},
		} {
			l.node.mu.Lock()
			l.node.diskWait = want
			l.node.mu.Unlock()

			if got, _ := l.do(command(peer.Write, quiet, 4096)); got.Err != nil || got.Disk != want {
				t.Errorf("got %v and the wait %v, want %v", got.Err, got.Disk, want)
			}
		}
	})
}
