package replica

import (
	"bytes"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/peer/peertest"
)

// slow is a session whose calls the test answers by itself, when it wants to.
type slow struct {
	*peertest.SessionBase
	mu    sync.Mutex
	calls []*peer.Call
}

func newSlow() *slow {
	return &slow{SessionBase: peertest.NewSessionBase(peer.FenceReport{Highest: 7})}
}

func (s *slow) Submit(c *peer.Call) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.calls = append(s.calls, c)
}

// answer ends the i-th call.
func (s *slow) answer(i int, err error) {
	s.mu.Lock()
	c := s.calls[i]
	s.mu.Unlock()
	c.Err = err
	if c.Kind.Reads() {
		for j := range c.Data {
			c.Data[j] = byte(i + 1)
		}
	}
	c.Done(c)
}

// submit begins a call. It returns the call, and a channel that gets its result.
func submit(s peer.Session, k peer.Kind, data []byte) (*peer.Call, chan error) {
	ended := make(chan error, 1)
	c := &peer.Call{Kind: k, Data: data, Len: int64(len(data)), Done: func(c *peer.Call) {
		ended <- c.Err
	}}
	s.Submit(c)
	return c, ended
}

// TestTimeoutSessionGivesUp: a write and a read hang while other calls are answered. When the limit is over, the
// session ends, and both calls end as lost. If the disk answers later, it must neither change the caller's buffer for
// the read nor use the one for the write.
func TestTimeoutSessionGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		inner := newSlow()
		g := WithTimeout(inner, 3*time.Second)
		out, in := bytes.Repeat([]byte{9}, 5000), make([]byte, 4096)
		_, wrote := submit(g, peer.Write, out)
		_, read := submit(g, peer.Read, in)
		_, made := submit(g, peer.Create, nil)
		for i := range 20 {
			c, ended := submit(g, peer.Read, make([]byte, 512))
			inner.answer(3+i, nil)
			if err := <-ended; err != nil || c.Data[511] != byte(3+i+1) {
				t.Fatalf("read %d: %v, %d", i, err, c.Data[511])
			}
			time.Sleep(100 * time.Millisecond)
		}
		if g.Err() != nil {
			t.Fatal("it died early:", g.Err())
		}
		began := time.Now()
		<-g.Done()
		if took := time.Since(began); took > 1500*time.Millisecond || !errors.Is(g.Err(), ErrHangs) ||
			!errors.Is(g.Err(), peer.ErrLost) {
			t.Fatalf("after %v: %v", took, g.Err())
		}
		for _, ended := range []chan error{wrote, read, made} {
			if err := <-ended; !errors.Is(err, peer.ErrLost) {
				t.Fatal(err)
			}
		}
		if inner.Err() == nil {
			t.Error("the session below goes on")
		}
		clear(out) // the caller now uses the buffers for something else
		clear(in)
		if w := inner.calls[0].Data; !bytes.Equal(w, bytes.Repeat([]byte{9}, 5000)) {
			t.Error("the disk gets what was put into the caller's buffer afterwards")
		}
		for i := range 3 {
			inner.answer(i, nil)
		}
		if !bytes.Equal(in, make([]byte, 4096)) {
			t.Error("a late answer has reached the caller's buffer")
		}
		if _, ended := submit(g, peer.ConfirmEpoch, nil); !errors.Is(<-ended, peer.ErrLost) {
			t.Error("it still confirms")
		}
		if _, ended := submit(g, peer.Read, in); !errors.Is(<-ended, peer.ErrLost) {
			t.Error("it still reads")
		}
		synctest.Wait()
	})
}

// TestTimeoutSessionTuned: if the limit is changed while a command hangs, the new limit counts for this command, too.
func TestTimeoutSessionTuned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		inner := newSlow()
		var limit atomic.Int64
		var late atomic.Bool
		limit.Store(int64(4 * time.Second))
		g := WithDynamicTimeout(inner, func() time.Duration { return time.Duration(limit.Load()) },
			func() { late.Store(true) })
		_, wrote := submit(g, peer.Write, make([]byte, 512))
		time.Sleep(900 * time.Millisecond)
		if late.Load() {
			t.Error("the write counts as late too early")
		}
		time.Sleep(2100 * time.Millisecond)
		if !late.Load() {
			t.Error("nobody hears that the write is late")
		}
		limit.Store(int64(8 * time.Second))
		time.Sleep(4 * time.Second)
		if g.Err() != nil {
			t.Fatal("the former limit holds: ", g.Err())
		}
		limit.Store(int64(time.Second))
		began := time.Now()
		<-g.Done()
		if err := <-wrote; !errors.Is(err, peer.ErrLost) || time.Since(began) > time.Second {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
		inner.answer(0, nil)
		synctest.Wait()
	})
}

// TestNoTimeoutForFileCommands: commands that make or delete files may take longer than the limit.
func TestNoTimeoutForFileCommands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		inner := newSlow()
		g := WithTimeout(inner, 3*time.Second)
		_, ended := submit(g, peer.Delete, nil)
		time.Sleep(time.Minute)
		if g.Err() != nil {
			t.Fatal(g.Err())
		}
		inner.answer(0, nil)
		if err := <-ended; err != nil {
			t.Fatal(err)
		}
		g.Close()
		<-g.Done()
		time.Sleep(time.Second) // so that the goroutine ends that looks for hanging commands
	})
}

// TestTimeoutSessionOfAnEndedSession: a session has ended because its node has accepted a higher epoch. Its error says
// so. Calls that still hang are given up all the same.
func TestTimeoutSessionOfAnEndedSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		inner := newSlow()
		g := WithTimeout(inner, 3*time.Second)
		_, ended := submit(g, peer.Write, make([]byte, 512))
		inner.End(&peer.EpochError{Accepted: 8})
		<-g.Done()
		if !errors.Is(g.Err(), peer.ErrEpoch) {
			t.Fatal(g.Err())
		}
		if err := <-ended; !errors.Is(err, peer.ErrEpoch) {
			t.Fatal(err)
		}
		inner.answer(0, nil)
		time.Sleep(time.Second) // so that the goroutine ends that looks for hanging commands
	})
}

// TestTimeoutSessionRetains: if the caller does not need the data of a write any more, it is not copied. If such a
// write is given up, the disk may still read the data later, and the caller is told so.
func TestTimeoutSessionRetains(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		inner := newSlow()
		g := WithTimeout(inner, 3*time.Second)
		lend := func() (*peer.Call, chan error) {
			ended := make(chan error, 1)
			c := &peer.Call{Kind: peer.Write, Data: make([]byte, 4096), Len: 4096,
				MayRetain: true}
			c.Done = func(c *peer.Call) { ended <- c.Err }
			g.Submit(c)
			return c, ended
		}
		done, ended := lend()
		inner.answer(0, nil)
		if err := <-ended; err != nil || done.Retained {
			t.Fatal(err, done.Retained)
		}
		hung, ended := lend()
		if &inner.calls[1].Data[0] != &hung.Data[0] {
			t.Error("they are copied")
		}
		own, ended2 := submit(g, peer.Write, make([]byte, 4096))
		if err := <-ended; !errors.Is(err, peer.ErrLost) || !hung.Retained {
			t.Error(err, hung.Retained)
		}
		if err := <-ended2; !errors.Is(err, peer.ErrLost) || own.Retained {
			t.Error(err, own.Retained)
		}
		inner.answer(1, nil)
		inner.answer(2, nil)
		synctest.Wait()
	})
}

// TestTimeoutSessionCopiesData: for every command with data, the data arrives: at the caller if the command reads, and
// otherwise at the replica.
func TestTimeoutSessionCopiesData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		inner := newSlow()
		g := WithTimeout(inner, 3*time.Second)
		defer g.Close()
		for k, i := peer.Kind(1), 0; k.IsKnown(); k++ {
			if !k.HasData() {
				continue
			}
			data := bytes.Repeat([]byte{0xee}, 512)
			_, ended := submit(g, k, data)
			want := byte(i + 1)
			if k.SendsData() {
				want = 0xee
				if b := inner.calls[i].Data; !bytes.Equal(b, data) {
					t.Errorf("kind %d: the replica gets data that begin with %d", k, b[0])
				}
			}
			inner.answer(i, nil)
			if err := <-ended; err != nil || !bytes.Equal(data, bytes.Repeat([]byte{want}, 512)) {
				t.Errorf("kind %d: %v, and data that begin with %d", k, err, data[0])
			}
			i++
		}
	})
}
