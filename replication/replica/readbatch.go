package replica

import (
	"runtime"

	"github.com/pmsapp/pmsapp/replication/aio"
	"github.com/pmsapp/pmsapp/replication/diskqueue"
)

// submitAtOnce is how many reads one io_submit gets. The call waits if the device's queue is short. So the reads that
// have ended are collected between two calls; otherwise a slow disk would show no progress for a whole batch.
const submitAtOnce = 8

// readBatch is a number of reads of one replica that go to the kernel together.
type readBatch struct {
	reads []laneRead // the tag of a request is the index of its read
}

// runReads carries out the next batch of the pool's lane of reads. A read that is alone needs one system call less
// without the kernel's asynchronous I/O.
func (p *pool) runReads() {
	x := p.readLane.take(p)
	defer p.readLane.put(x)
	if len(x.reads) == 1 {
		x.reads[0].job.run()
		p.readLane.ended(p, 1)
		return
	}
	q := p.queues.get()
	if q == nil {
		for i := range x.reads {
			x.reads[i].leave()
		}
		return
	}
	defer p.queues.put(q)
	left := q.order[:x.begin(p, q)]
	requests := p.queue.Begin(diskqueue.Read, len(left))
	refused := func(tag uint64) {
		requests.End()
		x.reads[tag].leave()
	}
	for under := 0; len(left) > 0 || under > 0; {
		n := min(len(left), submitAtOnce)
		under += q.submit(left[:n], refused)
		least := 0
		if left = left[n:]; len(left) == 0 {
			least = min(under, 1)
		}
		if came := q.kernel.Reap(least, q.events[:], reapEvery); len(came) > 0 {
			under -= len(came)
			requests.EndMany(len(came))
			x.answer(p, came)
		}
	}
	runtime.KeepAlive(x)
}

// begin begins the reads, and returns for how many of them it has put a request into q. It answers the others from the
// cache, or leaves them to workers.
func (x *readBatch) begin(p *pool, q *queue) (n int) {
	var ways [maxLaneReads]readWay
	for i := range x.reads { // all begin first, so that a worker with one of them takes no lock from the others
		ways[i] = x.reads[i].begin()
	}
	for i := range x.reads {
		switch k := &x.reads[i]; ways[i] {
		case readFromDisk:
			q.set(n, aio.Read(i, k.at.f.f.Fd(), k.job.c.Data, k.at.off))
			n++
		case readFromCache:
			k.release()
			p.readLane.ended(p, 1)
			k.job.end(nil)
		case readByWorker:
			k.leave()
		}
	}
	return n
}

// answer proves the reads that the kernel has ended, and answers them. It proves all before it answers the first, so
// that the answers come close enough together to share a write to their connection.
func (x *readBatch) answer(p *pool, came []aio.Event) {
	proved := came[:0]
	for _, e := range came {
		if k := &x.reads[e.Tag]; k.finish(e.Result) {
			k.release()
			proved = append(proved, e)
		} else {
			k.leave()
		}
	}
	p.readLane.ended(p, len(proved))
	for _, e := range proved {
		k := &x.reads[e.Tag]
		k.job.end(k.err)
	}
}
