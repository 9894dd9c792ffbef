package load

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/initiator"
)

// Case says which commands a run sends.
type Case struct {
	Write    bool
	Bytes    int // the number of bytes of each command
	Depth    int // the number of commands under way in each session
	Random   bool
	Sessions int // 0 means 1
	// Shift is added to each offset, in bytes. It is a multiple of 512, so that commands can be unaligned.
	Shift int64
	// Office makes the sessions work like the guests of an office: three of ten commands write, and the sessions have
	// the depths from 1 to Depth.
	Office bool
	// Fresh chooses the places of the commands, unless it is nil. A run ends early if there is none left.
	Fresh *FreshPlaces
}

// Result is the result of one run.
type Result struct {
	Count   int // the number of commands
	Took    time.Duration
	Quick   time.Duration   // in which a tenth of the commands ended; a busy machine changes it least
	Times   []time.Duration // how long each command took, the shortest first
	Slowest float64         // the share of the slowest session, relative to the mean
}

// Rate returns the number of commands per second.
func (r Result) Rate() float64 { return float64(r.Count) / r.Took.Seconds() }

// run is the state of a run.
type run struct {
	d      *Disk
	c      Case
	length time.Duration // 0: the run ends when it has covered the whole LUN once
	slots  []*slot
	began  time.Time

	mu     sync.Mutex // guards the fields below
	random *rand.Rand
	off    int64
	sent   int             // the number of commands that were begun
	counts []int           // the number of commands of each session that have ended
	times  []time.Duration // how long each of them took
	err    error
	work   sync.WaitGroup
}

// slot is a command that is reused for the whole run.
type slot struct {
	r       *run
	session int
	buf     []byte
	began   time.Time
	cmd     initiator.Command
}

// Run keeps c.Depth commands under way in each session for the time length, and sends at least that many. If length is
// 0, it goes once over the whole LUN.
func (d *Disk) Run(ctx context.Context, c Case, length time.Duration) (Result, error) {
	sessions := max(1, c.Sessions)
	for len(d.sessions) < sessions {
		if err := d.Connect(ctx); err != nil {
			return Result{}, err
		}
	}
	if err := ctx.Err(); err != nil {
		return Result{}, err
	}
	d.runs++
	r := &run{d: d, c: c, length: length, random: rand.New(rand.NewPCG(d.runs, 2)), counts: make([]int, sessions)}
	if length > 0 {
		r.off = d.next
	}
	for i := range sessions * c.Depth {
		if session := i % sessions; !c.Office || i/sessions <= session%c.Depth {
			r.slots = append(r.slots, r.newSlot(session))
		}
	}
	r.began = time.Now()
	for _, s := range r.slots {
		if r.prepare(s) {
			r.work.Add(1)
			d.sessions[s.session].Submit(&s.cmd)
		}
	}
	r.work.Wait()
	took := time.Since(r.began)
	d.next = r.off
	for _, s := range r.slots {
		block.Put(s.buf) // the next run would have to wait for the kernel to give it fresh pages
	}
	return r.result(took), r.err
}

func (r *run) newSlot(session int) *slot {
	buf := block.Get(r.c.Bytes)
	for k := 0; k < len(buf); k += 8 {
		binary.LittleEndian.PutUint64(buf[k:], r.random.Uint64())
	}
	s := &slot{r: r, session: session, buf: buf}
	s.cmd = initiator.Command{LUN: uint64(r.d.LUN) << 48, CDB: make([]byte, 16), Done: r.done, Owner: s}
	return s
}

func (r *run) result(took time.Duration) Result {
	out := Result{Took: took}
	for _, n := range r.counts {
		out.Count += n
	}
	out.Slowest = float64(slices.Min(r.counts)*len(r.counts)) / float64(max(out.Count, 1))
	if slices.Sort(r.times); len(r.times) > 0 {
		out.Quick, out.Times = r.times[len(r.times)/10], r.times
	}
	return out
}

// prepare fills in the next CDB. It returns false when the run is over.
func (r *run) prepare(s *slot) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	s.began = time.Now()
	if r.err != nil || r.length > 0 && r.sent >= len(r.slots) && s.began.Sub(r.began) > r.length {
		return false
	}
	var off int64
	switch {
	case r.c.Fresh != nil:
		var ok bool
		if off, ok = r.c.Fresh.Next(r.c, r.d.Size); !ok {
			return false
		}
	case r.c.Random:
		off = r.random.Int64N((r.d.Size-r.c.Shift)/int64(r.c.Bytes)) * int64(r.c.Bytes)
	default:
		if r.c.Shift+r.off+int64(r.c.Bytes) > r.d.Size {
			if r.length == 0 {
				return false
			}
			r.off = 0
		}
		off = r.off
		r.off += int64(r.c.Bytes)
	}
	off += r.c.Shift
	r.sent++
	cdb := s.cmd.CDB
	cdb[0], s.cmd.DataIn, s.cmd.DataOut = 0x88, s.buf, nil // READ (16)
	if r.c.Write || r.c.Office && r.random.IntN(10) < 3 {
		cdb[0], s.cmd.DataIn, s.cmd.DataOut = 0x8a, nil, s.buf // WRITE (16)
		if r.d.Content != nil {
			s.cmd.DataOut = r.d.Content[off:][:r.c.Bytes]
		}
	}
	binary.BigEndian.PutUint64(cdb[2:], uint64(off/512))
	binary.BigEndian.PutUint32(cdb[10:], uint32(r.c.Bytes/512))
	return true
}

// done takes the result of a command and starts the next one.
func (r *run) done(c *initiator.Command) {
	s := c.Owner.(*slot)
	took := time.Since(s.began)
	r.mu.Lock()
	switch {
	case c.Err != nil:
		r.err = c.Err
	case c.Status == initiator.StatusCheckCondition && initiator.ParseSense(c.Sense).Key == initiator.KeyUnitAttention:
		// The target reports a unit attention, for example that the machine's disk is filling up. The command does not
		// count.
	case c.Status != initiator.StatusGood:
		r.err = fmt.Errorf("status %#x, sense %x", c.Status, c.Sense)
	default:
		r.counts[s.session]++
		r.times = append(r.times, took)
	}
	r.mu.Unlock()
	if r.prepare(s) {
		r.d.sessions[s.session].Submit(c)
		return
	}
	r.work.Done()
}
