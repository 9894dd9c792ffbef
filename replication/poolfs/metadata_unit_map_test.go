package poolfs

import (
	"bytes"
	"math"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/internal/sim"
)

// TestUnitMap maps and unmaps random ranges of a file, and compares it with a plain array. A snapshot that was taken
// some changes ago must still have the ops of its moment.
func TestUnitMap(t *testing.T) {
	const units, hole = 3*unitsPerPage + 100, math.MaxUint32
	l, rnd := testLayout(64*mib), sim.NewRand(1)
	s, want := newMetadata(l), slices.Repeat([]uint32{hole}, units)
	ok(t, s.create(op{id: 2, parent: rootID, name: "f", size: units * testUnit}))
	n := s.nodes[2]
	var earlier *snapshot
	var earlierOps []byte
	for step := range 4000 {
		from := rnd.Intn(units)
		to := min(units, from+1+rnd.Intn([]int{2, 10, 80, 2500}[rnd.Intn(4)]))
		part := want[from:to]
		o := op{kind: opUnmap, id: 2, unit: uint32(from), count: uint32(len(part))}
		if rnd.Chance(0.95) { // with only three offsets between file and device, neighbours often continue each other
			o.kind, o.at = opMap, uint32(from+units*rnd.Intn(3))
		}
		isTaken := o.kind == opMap && slices.ContainsFunc(part, func(at uint32) bool { return at != hole })
		freed, err := s.apply(o)
		if (err != nil) != isTaken {
			t.Fatalf("%+v: %v", o, err)
		}
		var got, gone []uint32
		for _, p := range freed {
			p.eachRun(func(_ uint32, run span) {
				s.used.remove(run)
				for at := run.first; at < run.end(); at++ {
					got = append(got, at)
				}
			})
		}
		for i, at := range part {
			if o.kind == opMap && !isTaken {
				part[i] = o.at + uint32(i)
			} else if o.kind == opUnmap && at != hole {
				gone, part[i] = append(gone, at), hole
			}
		}
		if !slices.Equal(got, gone) {
			t.Fatalf("%+v frees %v, and not %v", o, got, gone)
		}
		if step%20 != 0 {
			continue
		}
		checkUnitMap(t, &n.unitMap, want, hole)
		if earlier != nil && !bytes.Equal(earlier.read(math.MaxInt), earlierOps) {
			t.Fatal("a snapshot has changed")
		}
		earlierOps = s.checkpointOps()
		if earlier = s.snapshot(); len(earlierOps) != s.checkpointSize() {
			t.Fatalf("a checkpoint has %d bytes, and not %d", len(earlierOps), s.checkpointSize())
		}
	}
}

func checkUnitMap(t *testing.T, m *unitMap, want []uint32, hole uint32) {
	end := int64(len(want))
	units, runs, next := uint32(0), 0, map[bool]int64{false: end, true: end}
	for u := end - 1; u >= 0; u-- {
		at, has := m.deviceUnit(u)
		if next[has] = u; has != (want[u] != hole) || has && at != want[u] || m.next(u, end, !has) != next[!has] {
			t.Fatalf("unit %d is at %d (%v), and should be at %d; or the next change is not at %d", u, at, has, want[u],
				next[!has])
		}
		if has {
			units++
		}
		if has && (u%unitsPerPage == 0 || want[u-1] == hole || want[u-1]+1 != at) {
			runs++
		}
	}
	if units != m.units || runs != m.runs {
		t.Fatalf("%d units in %d runs are counted as %d in %d", units, runs, m.units, m.runs)
	}
}
