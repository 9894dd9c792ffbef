package mirror

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// scrubRig is a Core whose replicas answer the commands of a scrub from lists of extents. The maps are by node.
type scrubRig struct {
	t         *testing.T
	core      *Core
	now       time.Duration
	latency   time.Duration // how long it takes to read a chunk
	data, own map[string][]peer.Extent
	births    map[string]byte
	sums      map[string]uint32
	read      map[string][]int64 // the offsets of the chunks that were read
	queries   int
}

func newScrubRig(t *testing.T, data ...peer.Extent) *scrubRig {
	return &scrubRig{t: t, data: map[string][]peer.Extent{"A": data, "B": data, "C": data},
		births: map[string]byte{}, sums: map[string]uint32{}}
}

// open replaces the Core by a new one with these members, and starts a scrub there.
func (r *scrubRig) open(members string, size int64, from *catalog.ScrubCursor) {
	p := Params{Epoch: 5, Self: fromLetter("A"), Volume: catalog.Volume{ID: ids.Volume{1}, Size: size, Region: 4 << 20,
		Logical: 512, Version: 1, InSync: places(members), Replicas: places(members)}}
	for _, m := range p.Volume.InSync {
		p.Members = append(p.Members, Member{Node: m.Node, Seq: 10, Durable: 9, Linked: r.own != nil})
	}
	var err error
	if r.core, err = New(p); err == nil {
		err = r.core.StartScrub(ScrubRequest{Rate: 64 << 20, Now: time.Unix(1e9, 0).Add(r.now), Resume: from})
	}
	if err != nil {
		r.t.Fatal(err)
	}
	r.now, r.read, r.queries = 0, map[string][]int64{}, 0
}

// runUntil answers commands until the scrub has ended or has passed an offset. Reads of a reconciliation get no answer.
func (r *scrubRig) runUntil(offset int64) {
	for s := r.core.scrub; s != nil && s.cursor < offset; s = r.core.scrub {
		effects := slices.Clone(r.core.Effects(nil))
		if next, ok := r.core.Next(); len(effects) == 0 && (!ok || next <= r.now || next > time.Hour) {
			r.t.Fatal("the scrub stands still at", s.cursor)
		} else if len(effects) == 0 {
			r.now = next
		} else if s.chunk != nil {
			r.now += r.latency
		}
		r.core.Tick(r.now)
		for _, e := range effects {
			if e.Kind == Send && e.Call.Kind != peer.Read && !e.Call.Strict {
				r.answer(letter(e.Node), e.Call)
			}
		}
	}
}

func (r *scrubRig) answer(node string, c *peer.Call) {
	c.Response = peer.Response{Birth: ids.ID{r.births[node]}}
	switch c.Kind {
	case peer.Checksums:
		r.read[node], c.Checksums = append(r.read[node], c.Off), slices.Repeat([]uint32{r.sums[node]},
			int(c.Len/sumBlock))
	case peer.Digests:
		r.read[node] = append(r.read[node], c.Off)
		c.Digests = slices.Repeat([]peer.Digest{{byte(r.sums[node])}}, int(c.Len/sumBlock))
	case peer.Extents, peer.AllocatedExtents:
		r.queries++
		all := r.data[node]
		if c.Kind == peer.AllocatedExtents {
			all = r.own[node]
		}
		for _, x := range all {
			lo, hi := max(x.Off, c.Off), min(x.Off+x.Len, c.Off+c.Len)
			if lo < hi && int64(len(c.Extents))+1 == c.MaxExtents {
				c.Extents = append(c.Extents, peer.Extent{Off: lo, Len: c.Off + c.Len - lo})
				break
			} else if lo < hi {
				c.Extents = append(c.Extents, peer.Extent{Off: lo, Len: hi - lo})
			}
		}
	}
	r.core.Answered(c)
}

// cursor returns the cursor of the scrub, as another node would get it.
func (r *scrubRig) cursor() (out *catalog.ScrubCursor) {
	b, err := json.Marshal(r.core.Status().Scrub.Cursor())
	if err == nil {
		err = json.Unmarshal(b, &out)
	}
	if err != nil {
		r.t.Fatal(err)
	}
	return out
}

func (r *scrubRig) finish() ScrubReport {
	r.runUntil(1 << 62)
	return *r.core.Status().Scrubbed
}

// TestScrubLeaps: a scrub reads each chunk that has data on any member, with few queries. Of a clone it reads only what
// some member has allocated, unless it has to check the source, too.
func TestScrubLeaps(t *testing.T) {
	const size, a, b, shared = 1 << 40, 100<<30 + 3<<18, 700<<30 + 1<<18, 300 << 30
	block := func(off int64) peer.Extent { return peer.Extent{Off: off + 8192, Len: 4096} }
	for _, x := range []struct {
		name  string
		own   map[string][]peer.Extent
		whole []ids.Node
		want  []int64
	}{
		{"a volume", nil, nil, []int64{a, shared, b, size - maxChunk}},
		{"a clone", map[string][]peer.Extent{"A": {block(a)}, "B": {block(200 << 30), block(b)}}, nil, []int64{a, b}},
		{"a clone without its parent", map[string][]peer.Extent{}, []ids.Node{fromLetter("B")},
			[]int64{a, shared, b, size - maxChunk}},
	} {
		r := newScrubRig(t, block(a), block(shared))
		r.data["B"], r.own = []peer.Extent{block(shared), block(b), block(size - maxChunk)}, x.own
		r.open("A,B", size, nil)
		r.core.ScrubWhole(x.whole)
		report := r.finish()
		if !slices.Equal(r.read["A"], x.want) || !slices.Equal(r.read["B"], x.want) || len(report.Pools) != 2 ||
			r.queries > 500 {
			t.Errorf("%s: %d queries; read %v, want %v; %+v", x.name, r.queries, r.read, x.want, report)
		}
	}
}

// TestScrubRate: the time for reading is part of the pause, so a scrub has its rate if the disks allow that.
func TestScrubRate(t *testing.T) {
	r := newScrubRig(t, peer.Extent{Len: 256 << 20})
	r.latency = 3 * time.Millisecond
	r.open("A,B", 256<<20, nil)
	if took := r.finish().Seconds; took < 3.95 || took > 4.05 {
		t.Errorf("256 MiB at 64 MiB/s took %.2f s", took)
	}
}

// TestScrubResumes: a scrub is interrupted at 8 MiB, goes on without B, and is interrupted again at 12 MiB. The third
// mirror starts at the first chunk that one of its members was not read at, and vouches only for what was read.
func TestScrubResumes(t *testing.T) {
	const size = 16 << 20
	for _, x := range []struct {
		name, members string
		birthOfB      byte
		first         int64
	}{
		{"B stays away", "A", 0, 12 << 20},
		{"B is back", "A,B", 0, 8 << 20},
		{"B was recreated", "A,B", 1, 0},
		{"C has joined", "A,C", 0, 0},
	} {
		r := newScrubRig(t, peer.Extent{Len: size})
		r.open("A,B", size, nil)
		r.runUntil(8<<20 + 1) // the chunk at 8 MiB is under way
		r.core.scrub.rep.Repaired = 4096
		r.open("A", size, r.cursor())
		r.runUntil(12<<20 + 1)
		r.births["B"] = x.birthOfB
		r.open(x.members, size, r.cursor())
		got, members := r.finish(), places(x.members)
		for _, m := range members {
			read := r.read[letter(m.Node)]
			if int64(len(read)) != (size-x.first)/maxChunk || read[0] != x.first || !slices.Contains(got.Pools,
				m.Pool) {
				t.Errorf("%s: %s has read %v; %+v", x.name, letter(m.Node), read, got)
			}
		}
		if want := 20<<20 + (size-x.first)*int64(len(members)); got.Bytes != want || got.Repaired != 4096 ||
			len(got.Pools) != len(members) || !got.Began.Equal(time.Unix(1e9, 0)) || !got.Ended.After(got.Began) {
			t.Errorf("%s: %+v, want %d bytes", x.name, got, want)
		}
	}
}

// TestScrubOfReturningMember: a replica is no member while the scrub passes data that only this replica has. When it
// is back, that data is read.
func TestScrubOfReturningMember(t *testing.T) {
	r := newScrubRig(t, peer.Extent{Len: 4096}, peer.Extent{Off: 8 << 30, Len: 4096})
	r.data["B"] = []peer.Extent{{Off: 1 << 30, Len: 4096}}
	r.open("A,B", 16<<30, nil)
	r.runUntil(1)
	both := r.core.members
	r.core.members &^= bit(r.core.slotOf(fromLetter("B")))
	r.runUntil(4 << 30)
	r.core.members = both
	if got := r.finish(); !slices.Contains(r.read["B"], 1<<30) || len(got.Pools) != 2 {
		t.Errorf("read %v; %+v", r.read, got)
	}
}

// TestScrubCursorKeepsDifference: the cursor does not pass a difference until it is reconciled.
func TestScrubCursorKeepsDifference(t *testing.T) {
	r := newScrubRig(t, peer.Extent{Off: 8 << 20, Len: 4096}, peer.Extent{Off: 32 << 20, Len: 1 << 20})
	r.sums["B"] = 1
	r.open("A,B", 64<<20, nil)
	r.runUntil(32<<20 + 1)
	if c := r.cursor(); c.Done() != 8<<20 || c.Report.Differing == 0 {
		t.Errorf("%+v", c)
	}
}
