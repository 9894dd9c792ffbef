package undo

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// slowly makes the disk fail to read the first 64 KiB of some files, and take seconds for each attempt, as a hard
// disk does. It returns a counter of these attempts.
func (b bench) slowly(names ...string) *int {
	tries := new(int)
	b.d.fails = func(of string, r Range) bool {
		if !slices.Contains(names, of) || r.Off >= 64<<10 {
			return false
		}
		*tries++
		time.Sleep(7 * time.Second)
		return true
	}
	return tries
}

// TestOpenBesideFailingDisk: hosts wait until the logs are opened, but they do not wait for each log that cannot be
// read. Such logs are there after the first Maintain that can read them.
func TestOpenBesideFailingDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		var names []string
		for _, id := range b.snaps(4)[:3] {
			names = append(names, nameOf(b.l.logs[id].number))
		}
		b.maintain()
		b.slowly(names...)
		b.must(b.l.Close())
		since := time.Now()
		l, err := Open(b.d, b.l.opt)
		b.must(err)
		if d := time.Since(since); d > 10*time.Second {
			t.Error("it takes", d)
		}
		b.l = l
		b.put(9, 0, 1, 2)
		b.d.fails = nil
		b.maintain()
		b.must(b.checkAll())
	})
}

// TestFailingDiskInOnePlace: several logs cannot be read. They count as corrupt after ten minutes, although each
// attempt takes long, and even if the logs are opened again in the meantime. There is a pause between the attempts.
func TestFailingDiskInOnePlace(t *testing.T) {
	for _, renewed := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t)
			all := b.snaps(8)
			b.maintain()
			var names []string
			for _, id := range all[:6] {
				names = append(names, nameOf(b.l.logs[id].number))
			}
			tries := b.slowly(names...)
			b.hurt = true
			for i := range 40 {
				if i == 0 || renewed && i%4 == 0 {
					b.must(b.l.Close())
					opt, before := b.l.opt, *tries
					opt.Last = b.l
					l, err := Open(b.d, opt)
					b.must(err)
					if b.l = l; i > 0 && *tries != before {
						t.Error("what is known to fail is tried again while hosts wait")
					}
				}
				b.maintain()
				time.Sleep(retryAfter)
			}
			if err := b.l.ReadError(); err != nil || *tries > 100 {
				t.Errorf("opened anew %v, after %d tries: %v", renewed, *tries, err)
			}
			b.must(b.checkAll())
		})
	}
}

// TestCloseBesideFailingDisk: when a replica is opened again, hosts wait until Maintain has ended the read that is
// under way, but not for all further reads.
func TestCloseBesideFailingDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		all := b.snaps(3)
		b.maintain()
		b.slowly(nameOf(b.l.logs[all[0]].number), nameOf(b.l.logs[all[1]].number))
		b.must(b.l.Close())
		l, err := Open(b.d, b.l.opt)
		b.must(err)
		tended := make(chan struct{})
		go func() { l.Maintain(t.Context()); close(tended) }()
		time.Sleep(time.Second)
		since := time.Now()
		l.PrepareClose()
		<-tended
		if d := time.Since(since); d > 7*time.Second {
			t.Error("it goes on for", d)
		}
		b.must(l.Close())
		b.d.fails = nil
		b.must(b.open())
	})
}

// TestRecoverSavedBesideFailingDisk: an older log cannot be read when the logs are opened. In a full pool, old bytes
// that were saved since the newest snapshot point can be used all the same. When the logs are opened again later, no
// other log is left unread because of this one.
func TestRecoverSavedBesideFailingDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		all := b.snaps(3)
		b.maintain()
		b.put(3, 0, 1, 2, 3)
		b.slowly(nameOf(b.l.logs[all[1]].number))
		b.d.full = true
		for _, known := range []bool{false, true} {
			b.must(b.l.Close())
			opt := b.l.opt
			opt.Last = b.l
			l, err := Open(b.d, opt)
			b.must(err)
			b.l = l
			if n := len(l.unread); known && n != 1 {
				t.Errorf("%d are left to Tend", n)
			}
			b.l.RecoverSaved(Range{Off: 0, Len: 4 * Chunk})
			if !b.l.IsSaved(0, 4*Chunk) {
				t.Error("what was kept is not found; known:", known)
			}
			b.l.Maintain(t.Context())
		}
		b.d.full, b.d.fails = false, nil
		time.Sleep(retryAfter)
		b.maintain()
		b.must(b.checkAll())
	})
}

// TestOpenAgainBesideFailingDisk: a log could not be read when the logs were opened. When they are opened again, it is
// not tried while hosts wait, even if Maintain has not tried it yet. It is there as soon as Maintain can read it.
func TestOpenAgainBesideFailingDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		all := b.snaps(3)
		b.maintain()
		tries := b.slowly(nameOf(b.l.logs[all[0]].number))
		for i := range 3 {
			b.must(b.l.Close())
			opt, before := b.l.opt, *tries
			opt.Last = b.l
			l, err := Open(b.d, opt)
			b.must(err)
			if b.l = l; i > 0 && *tries != before {
				t.Error("it is tried again")
			}
		}
		b.d.fails = nil
		b.maintain()
		b.must(errors.Join(b.l.ReadError(), b.checkAll()))
	})
}
