package replica

import (
	"bytes"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// logWatcher is a data file that counts the writes of the checksum log which come in a batch, and may fail them.
type logWatcher struct {
	vfs.File

	logStart int64
	failsLog bool
	writes   atomic.Int64
}

func (f *logWatcher) SupportsBatch() bool { return true }

func (f *logWatcher) DoBatch(queues *vfs.AIOQueues, list []vfs.IO) {
	for i := range list {
		isLog := list[i].Off >= f.logStart
		if isLog {
			f.writes.Add(1)
		}

		if isLog && f.failsLog {
			list[i].Err = syscall.EIO
		} else {
			vfs.DoBatch(f.File, queues, list[i:i+1])
		}
	}
}

// swapData replaces the data file of a replica, and returns the former one.
func (r *replica) swapData(f vfs.File) (former vfs.File) {
	r.use.Lock()
	defer r.use.Unlock()

	former, r.data = r.data, f

	return former
}

func TestChecksumLogGoesBesideTheDataOfABatch(t *testing.T) {
	const size, quarter = 512 << 20, poolUnit / 4

	for name, c := range map[string]struct {
		writes                     int64
		isRepair, isSlow, failsLog bool
		wantBeside                 int64
	}{
		"one write":                   {writes: 1, wantBeside: 1},
		"records for two slots":       {writes: 8, wantBeside: 2},
		"the flush repeats a failure": {writes: 1, failsLog: true, wantBeside: 1},
		"unless the batch is long":    {writes: 9},
		"unless it is a repair":       {writes: 1, isRepair: true},
		"unless the disk is slow":     {writes: 1, isSlow: true},
	} {
		t.Run(name, func(t *testing.T) {
			x := newConsumerSite(t)
			v := x.createOfSize(peer.CloneSource{}, size)
			r := x.pool.find(v)
			x.together(write(v, 0, filled(sumBlock, 1), 1)) // This makes the log.

			for i := 0; i < 1000 && !c.isSlow; i++ {
				x.pool.window.NoteFlush(time.Microsecond)
			}

			readLog := func() []byte {
				b := block.Get(64 << 10)
				noErr(t, r.data.ReadAt(b, size))

				return b
			}
			before := readLog()

			var list []peer.Command
			for i := range c.writes {
				list = append(list, write(v, i*quarter, random(quarter), 2))
			}

			watcher := &logWatcher{File: r.data, logStart: size, failsLog: c.failsLog}
			r.swapData(watcher)
			if c.isRepair {
				list[0].Repair = true
				must(t, x.s, list[0])
			} else {
				x.together(list...)
			}
			r.swapData(watcher.File)

			x.expect("writes of the log beside the data", watcher.writes.Load(), c.wantBeside)
			if bytes.Equal(readLog(), before) {
				t.Error("expected the log to have new records when the writes are answered")
			}
		})
	}
}
