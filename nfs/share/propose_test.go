package share

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/nfs"
)

// TestFillBatch: clients that were answered together and call again soon share the next command. A client that works
// alone soon does not wait for others.
func TestFillBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, s, _, _ := fixture(t, 4<<20)
		synctest.Wait()
		commands := func() int {
			w.mu.Lock()
			defer w.mu.Unlock()
			return w.step
		}
		const delay = 5 * time.Millisecond
		w.delay.Store(int64(delay))
		mkdir := func(c *client, name string) {
			if _, err := s.Mkdir(t.Context(), c.next(), nfs.Name{Dir: s.Root(), Name: name}, mode()); err != nil {
				t.Error(err)
			}
		}
		c := newClient(9)
		for i := range 2 { // Some calls may have shared a command while the share was opened.
			mkdir(c, fmt.Sprint("before", i))
		}
		// Eight calls arrive while a command is in progress, so they share the next one.
		var all sync.WaitGroup
		all.Go(func() { mkdir(newClient(8), "first") })
		synctest.Wait()
		clients := make([]*client, 8)
		for i := range clients {
			clients[i] = newClient(byte(10 + i))
			all.Go(func() { mkdir(clients[i], fmt.Sprint("together", i)) })
		}
		all.Wait()
		before := commands()
		for i, c := range clients {
			all.Go(func() {
				time.Sleep(time.Duration(i) * batchWait / 10)
				mkdir(c, fmt.Sprint("again", i))
			})
		}
		all.Wait()
		if n := commands() - before; n != 1 {
			t.Errorf("%d commands for eight that come one shortly after the other", n)
		}
		for i, most := range []time.Duration{delay + batchWait, delay + batchWait, delay, delay} {
			began := time.Now()
			if mkdir(c, fmt.Sprint("alone", i)); time.Since(began) > most {
				t.Errorf("call %d of one alone took %v", i, time.Since(began))
			}
		}
		s.Close(nil)
	})
}

// TestHoleWritersShareCommands: clients that write into holes at the same time end up sharing the same commands,
// whenever each has begun. They do not form groups that wait for each other's commands.
func TestHoleWritersShareCommands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const writers, writes, delay = 32, 40, 5 * time.Millisecond
		w, s, f, c := fixture(t, 1<<30) // so large that space rarely has to be reserved
		setSize(t, s, c, f, 48<<20)
		write(t, s, f, 0, nonZero(filetree.Block)) // This marks the file.
		w.delay.Store(int64(delay))
		blocks := rand.New(rand.NewPCG(1, 2)).Perm(48<<20/filetree.Block - 1)
		began, before := time.Now(), w.batches
		wire := make(chan struct{}, 1)
		var all sync.WaitGroup
		for i := range writers {
			r := rand.New(rand.NewPCG(uint64(i), 3))
			all.Go(func() {
				time.Sleep(time.Duration(r.Int64N(int64(2 * delay))))
				for n := range writes {
					write(t, s, f, int64(1+blocks[i*writes+n])*filetree.Block, nonZero(filetree.Block))
					wire <- struct{}{} // Answers and calls travel one after the other.
					time.Sleep(batchWait / 16)
					<-wire
				}
			})
		}
		all.Wait()
		took := time.Since(began)
		if n := w.batches - before; n > writes*5/4 {
			t.Errorf("%d commands for %d times %d writes", n, writes, writers)
		}
		if most := writes * (delay + 2*batchWait) * 5 / 4; took > most {
			t.Errorf("it took %v, not %v", took, most)
		}
		w.delay.Store(0)
		s.Close(nil)
		if err := w.now().Check(); err != nil {
			t.Error(err)
		}
	})
}
