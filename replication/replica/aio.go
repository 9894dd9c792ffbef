package replica

import (
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/pmsapp/pmsapp/internal/aio"
)

// fileWrite is a read or write of a file. Several of them are carried out together.
type fileWrite struct {
	off  int64
	data []byte
	read bool  // data is filled from the file; if false, data is written to it
	err  error // why it failed; writeMany sets it
}

// manyWriter is a file that can carry out several reads and writes together.
type manyWriter interface {
	// takesMany tells whether writeMany is faster for this file than single reads and writes.
	takesMany() bool
	// writeMany carries out a list of reads, or one of writes, in any order, and sets the err of each. It takes at most
	// maxBatch of them, whose ranges must not overlap. It returns when the device has answered all.
	writeMany(from *queues, list []fileWrite)
}

// queue is a context of the kernel's asynchronous I/O (io_setup(2)). It carries out one list of reads and writes at a
// time. One system call submits all of them, and another one waits for their end. Without it each of them would need a
// thread, which is put to sleep and woken again.
type queue struct {
	kernel   kernel
	requests [maxBatch]aio.Request
	order    [maxBatch]*aio.Request // the requests that are submitted
	events   [maxBatch]aio.Event
}

// kernel carries out the requests of a queue. aio.Context says what the methods do.
type kernel interface {
	Submit(list []*aio.Request) (taken int, err syscall.Errno)
	Reap(least int, room []aio.Event, patience time.Duration) []aio.Event
	Close()
}

// reapEvery is how often those reads and writes of a list are collected that have ended, while others have not. A slow
// disk may need seconds for a list, and its progress has to be seen before that.
const reapEvery = 250 * time.Millisecond

// set makes r the request number i of the list.
func (q *queue) set(i int, r aio.Request) { q.requests[i], q.order[i] = r, &q.requests[i] }

// submit gives some requests of order to the kernel, and returns how many of them are under way. It calls refused with
// the tag of each of the others.
func (q *queue) submit(list []*aio.Request, refused func(tag uint64)) (under int) {
	for len(list) > 0 {
		taken, _ := q.kernel.Submit(list)
		if taken == 0 {
			refused(list[0].Tag)
		}
		list, under = list[max(taken, 1):], under+taken
	}
	return under
}

// takesMany implements manyWriter. It is only worth it with direct I/O: through the page cache the kernel would carry
// out one write after the other.
func (o *osFile) takesMany() bool { return o.direct }

// writeMany implements manyWriter. If the kernel refuses a read or write, or does only a part of it, it is repeated
// alone.
func (o *osFile) writeMany(from *queues, list []fileWrite) {
	var q *queue
	if o.direct && len(list) > 1 {
		q = from.get()
	}
	if q == nil {
		for i := range list {
			list[i].err = o.alone(&list[i])
		}
		return
	}
	defer from.put(q)
	fd, n := o.f.Fd(), 0
	for i := range list {
		w := &list[i]
		w.err = nil
		if !aligned(w.data, o.memory) {
			w.err = o.alone(w)
			continue
		}
		if w.read {
			q.set(n, aio.Read(i, fd, w.data, w.off))
		} else {
			q.set(n, aio.Write(i, fd, w.data, w.off))
		}
		n++
	}
	requests := o.queue.Begin(accessOf(!list[0].read, false), n)
	under := q.submit(q.order[:n], func(tag uint64) {
		requests.End()
		list[tag].err = o.alone(&list[tag])
	})
	for under > 0 {
		came := q.kernel.Reap(under, q.events[:], reapEvery)
		under -= len(came)
		requests.EndMany(len(came))
		for _, x := range came {
			w := &list[x.Tag]
			w.err = o.ended(w, x.Result)
		}
	}
	runtime.KeepAlive(list)
	runtime.KeepAlive(o)
}

// alone carries out one read or write by a system call of its own.
func (o *osFile) alone(w *fileWrite) error {
	if w.read {
		return o.readAt(w.data, w.off)
	}
	return o.writeAt(w.data, w.off)
}

// ended returns the outcome of a read or write that was part of a list. result is the kernel's answer.
func (o *osFile) ended(w *fileWrite, result int64) error {
	switch {
	// A signal has interrupted this read or write, and the kernel does not repeat it by itself.
	case result == -int64(syscall.EINTR):
		return o.alone(w)
	case result < 0:
		op := "write"
		if w.read {
			op = "read"
		}
		return &os.PathError{Op: op, Path: o.f.Name(), Err: syscall.Errno(-result)}
	// Only a part was done. Repeat all of it, so that the buffer stays aligned. If that fails, too, the error says
	// why.
	case result < int64(len(w.data)):
		return o.alone(w)
	}
	return nil
}

// queues has the queues of a pool that are not in use.
type queues struct {
	// refused says that the kernel has given us no further queue: fs.aio-max-nr allows no more, or it was built
	// without them. From then on no reads or writes are collected into batches.
	refused atomic.Bool

	mu   sync.Mutex // guards the fields below
	idle []*queue
}

// get returns a queue that nobody uses. It returns nil if the kernel has none for us; the caller then does without
// one.
func (s *queues) get() *queue {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := len(s.idle); n > 0 {
		q := s.idle[n-1]
		s.idle = s.idle[:n-1]
		return q
	}
	k, err := aio.New(maxBatch)
	if err != nil {
		s.refused.Store(true)
		return nil
	}
	return &queue{kernel: k}
}

func (s *queues) put(q *queue) {
	s.mu.Lock()
	s.idle = append(s.idle, q)
	s.mu.Unlock()
}

// close gives the queues back to the kernel. The caller makes sure that nobody uses them any more.
func (s *queues) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	var all sync.WaitGroup
	for _, q := range s.idle {
		all.Go(q.kernel.Close) // each call sleeps for some milliseconds
	}
	all.Wait()
	s.idle = nil
}
