package undo

import (
	"encoding/binary"
	"errors"
	"io/fs"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// bringAll copies a snapshot point again that the replica does not have whole.
func (b bench) bringAll(id, to ids.ID) {
	b.Helper()
	data := make([]byte, liveSize)
	for i, v := range b.names[id] {
		binary.BigEndian.PutUint64(data[i*sectorSize:], v)
	}
	from, err := b.l.BeginCopy(id, to, liveSize)
	if errors.Is(err, ErrBusy) { // Maintain first removes what is left of the snapshot point
		b.maintain()
		from, err = b.l.BeginCopy(id, to, liveSize)
	}
	b.must(err)
	if from == 0 {
		b.must(errors.Join(b.l.FillCopy(id, data, 0), b.l.EndCopy(id)))
	}
}

// TestLostInode: if a known log cannot be opened for ten minutes, it is given up. Then its snapshots do not count as
// whole, and they can be copied again.
func TestLostInode(t *testing.T) {
	for _, why := range []error{syscall.EUCLEAN, fs.ErrNotExist} {
		for _, tidied := range []bool{true, false} {
			synctest.Test(t, func(t *testing.T) {
				b := newBench(t)
				all := b.snaps(5)
				if tidied {
					b.maintain()
				}
				b.must(b.l.Close())
				l, err := Open(b.d, b.l.opt) // its snapshots are not read
				b.must(err)
				b.l = l
				if tidied {
					b.maintain()
				}
				name := nameOf(b.l.logs[all[1]].number)
				b.d.refuse = func(what, of string) error {
					if of == name && (what == "open" || tidied) { // it cannot be removed either
						return why
					}
					return nil
				}
				for i := range 13 {
					if s, err := b.l.Snapshot(all[1]); err == nil {
						if err := s.ReadAt(make([]byte, Chunk), 0); i == 0 && !errors.Is(err, ErrMedium) {
							t.Error(err)
						}
						s.Close()
					}
					if _, err := b.reads(all[2], 0, liveSize); err != nil {
						t.Error(i, err)
					}
					b.l.Maintain(t.Context())
					if i == 5 && b.d.names[name] == nil {
						t.Error("it is given up at once")
					}
					time.Sleep(retryAfter)
				}
				for _, c := range b.l.Points() {
					if lost := c.ID == all[0] || c.ID == all[1]; lost && c.Complete && !c.Corrupt {
						t.Errorf("%v, tidied %v: it passes for whole: %+v", why, tidied, c)
					}
				}
				b.l.Drop(all[3])
				delete(b.names, all[3])
				b.l.Maintain(t.Context())
				if b.l.logs[all[3]] != nil {
					t.Errorf("%v, tidied %v: nothing else is tidied", why, tidied)
				}
				b.d.refuse = nil
				b.maintain()
				if tidied { // its file is still there, and can be opened
					b.maintain()
					b.must(b.checkAll())
				}
				for _, id := range []ids.ID{all[1], all[0]} {
					b.bringAll(id, all[2])
				}
				b.maintain()
				b.must(b.checkAll())
			})
		}
	}
}

// TestBadBlockAhead: a file was made in advance, and nothing was written to it. A bad block in that file costs no
// snapshot.
func TestBadBlockAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		b.snaps(3)
		b.maintain()
		name := nameOf(b.l.spare.number)
		b.d.fails = func(of string, r Range) bool {
			return of == name && meets(r, Range{Off: Chunk + 2*blockSize, Len: blockSize})
		}
		b.hurt = true
		b.again()
		for range 13 {
			b.maintain()
			time.Sleep(retryAfter)
		}
		b.hurt = false
		b.must(b.checkAll())
	})
}

// TestOneHeader: if one of the two headers of a log cannot be read, the other one is enough, and the log can be used at
// once.
func TestOneHeader(t *testing.T) {
	for _, at := range []int64{0, blockSize} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t)
			b.snaps(3)
			b.maintain()
			name := nameOf(b.l.newest.number)
			b.d.fails = func(of string, r Range) bool { return of == name && meets(r, Range{Off: at, Len: blockSize}) }
			b.hurt = true
			b.again()
			b.hurt = false
			for range 2 {
				b.maintain()
				b.must(errors.Join(b.l.ReadError(), b.checkAll()))
				b.snap()
				b.put(9, 5)
			}
		})
	}
}

// TestUnopenedIsFollowed: a log cannot be opened because this process has too many open files. It is tried again,
// even if the replica is not used in the meantime.
func TestUnopenedIsFollowed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		b.snaps(2)
		name := nameOf(b.l.newest.number)
		b.hurt, b.d.sick = true, name
		b.again()
		b.d.sick = ""
		b.d.refuse = func(what, of string) error {
			if what == "open" && of == name {
				return syscall.EMFILE
			}
			return nil
		}
		b.l.Maintain(t.Context())
		b.d.refuse = nil
		b.woken.Store(false)
		time.Sleep(2 * retryAfter)
		if !b.woken.Load() {
			t.Fatal("nobody tries again")
		}
		b.maintain()
		b.hurt = false
		b.must(errors.Join(b.l.ReadError(), b.checkAll()))
	})
}

// TestUnwritableHeader: a block of a log's header cannot be written any more. The replica still works, and other logs
// are maintained. Whatever has to change the header is done when the block can be written again.
func TestUnwritableHeader(t *testing.T) {
	for _, at := range []int64{0, blockSize} {
		for _, which := range []int{0, 4} { // the oldest log, and the newest one, which has no table
			synctest.Test(t, func(t *testing.T) {
				b := newBench(t)
				all := b.snaps(5)
				b.maintain()
				b.d.unwritable, b.d.unwritableAt = nameOf(b.l.logs[all[which]].number), Range{Off: at, Len: blockSize}
				b.d.fails = func(of string, r Range) bool { return of == b.d.unwritable && meets(r, b.d.unwritableAt) }
				b.hurt = true
				b.again()
				b.hurt = false
				b.maintain()
				b.must(b.l.Close())
				opt := b.l.opt
				opt.Last = b.l
				l, err := Open(b.d, opt)
				b.must(err)
				if b.l = l; len(l.unwritable) != 1 {
					t.Error("each opening has it written again")
				}
				b.put(9, 1, 2)
				for _, i := range []int{2, 1} { // the log that leads to the second one cannot be written
					b.l.Drop(all[i])
					delete(b.names, all[i])
					b.maintain()
					b.must(errors.Join(b.l.Err(), b.checkAll()))
				}
				if b.l.logs[all[2]] != nil {
					t.Error("it is not joined")
				}
				b.d.unwritable, b.d.fails = "", nil
				time.Sleep(2 * time.Hour)
				b.maintain()
				b.must(b.checkAll())
				if b.l.logs[all[1]] != nil || !b.l.logs[all[4]].header.hasTable {
					t.Error("it stays as it is for ever")
				}
			})
		}
	}
}

// TestBlankStays: a file to which nothing was written cannot be removed. The logs can be opened all the same.
func TestBlankStays(t *testing.T) {
	b := newBench(t)
	b.snaps(3)
	b.maintain()
	name := nameOf(b.l.spare.number)
	b.d.refuse = func(what, of string) error {
		if what == "remove" && of == name {
			return syscall.EIO
		}
		return nil
	}
	for range 3 {
		b.again()
		b.maintain()
		b.put(9, 1, 2)
		b.must(errors.Join(b.l.ReadError(), b.checkAll()))
	}
	b.d.refuse = nil
	b.again()
	if b.d.names[name] != nil {
		t.Error("it stays for ever")
	}
}

// TestForbidden: this process has no permission to open a log. The log never counts as corrupt, however long that
// lasts, because its bytes are there. Meanwhile nothing is removed, and Maintain returns the name of the file.
func TestForbidden(t *testing.T) {
	for _, why := range []error{syscall.EACCES, syscall.EPERM, syscall.EROFS} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t)
			all := b.snaps(3)
			b.maintain()
			name := nameOf(b.l.logs[all[1]].number)
			b.d.refuse = func(what, of string) error {
				if what == "open" && of == name {
					return &fs.PathError{Op: what, Path: of, Err: why}
				}
				return nil
			}
			b.hurt = true
			for i := range 2 { // at first the log is known; after the logs were opened again, it is not
				for range 13 {
					if err := b.l.Maintain(t.Context()); i > 0 && (err == nil || !strings.Contains(err.Error(), name)) {
						t.Error("nobody is told of", name, err)
					}
					b.must(b.checkAll())
					time.Sleep(retryAfter)
				}
				b.again()
			}
			b.d.refuse = nil
			b.maintain()
			b.hurt = false
			b.must(errors.Join(b.l.ReadError(), b.checkAll()))
		})
	}
}

// elsewhere is a disk whose path leads to another directory for a while. Files that are open can still be used.
type elsewhere struct {
	Disk
	away bool
}

func (d *elsewhere) List() ([]string, error) {
	if d.away {
		return nil, fs.ErrNotExist
	}
	return d.Disk.List()
}

func (d *elsewhere) Open(name string) (File, error) {
	if d.away {
		return nil, fs.ErrNotExist
	}
	return d.Disk.Open(name)
}

func (d *elsewhere) Remove(name string) error {
	if d.away {
		return nil
	}
	return d.Disk.Remove(name)
}

func (d *elsewhere) Sync() error {
	if d.away {
		return fs.ErrNotExist
	}
	return d.Disk.Sync()
}

// TestPathElsewhere: something else is mounted over a pool, for longer than the time after which a failing file
// counts as corrupt. Nothing is lost.
func TestPathElsewhere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		all := b.snaps(4)
		b.maintain()
		b.must(b.l.Close())
		d := &elsewhere{Disk: b.d}
		l, err := Open(d, b.l.opt) // its snapshots are not read
		b.must(err)
		b.l = l
		b.maintain()
		d.away = true
		for range 13 {
			for _, id := range all {
				if s, err := b.l.Snapshot(id); err == nil {
					if err := s.ReadAt(make([]byte, Chunk), 0); err == nil {
						t.Error("it is read without its file")
					}
					s.Close()
				}
			}
			b.l.Maintain(t.Context())
			time.Sleep(retryAfter)
		}
		d.away = false
		for range 2 {
			b.maintain()
			b.must(b.checkAll())
		}
	})
}
