package catalog

import (
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// TestDiverged: mark numbers decide only among replicas that were of one history until the force.
func TestDiverged(t *testing.T) {
	a, b, c := ids.Pool{1}, ids.Pool{2}, ids.Pool{3}
	first, second, third, unknown := ids.Lineage{1}, ids.Lineage{2}, ids.Lineage{3}, ids.Lineage{9}
	force := func(v Volume, p ids.Pool, from, to ids.Lineage, next uint64) Volume {
		v.Adopted, v.Lineage = v.adoption(ForceVolume{Place: Place{Pool: p}, From: from, NextMark: next}), to
		return v
	}
	never := Volume{Lineage: first}
	once := force(never, a, first, second, 10)
	restored := once.foreign()
	for name, x := range map[string]struct {
		v          Volume
		pool       ids.Pool
		superblock ids.Lineage
		seq        uint64
		want       bool
	}{
		"never forced":               {never, b, unknown, 99, false},
		"waits for a force":          {restored, b, first, 99, false},
		"the adopted one":            {once, a, first, 99, false},
		"a copy of the adopted one":  {once, b, second, 99, false},
		"older":                      {once, b, first, 9, false},
		"newer":                      {once, b, first, 10, true},
		"not recorded":               {force(never, a, first, second, 0), b, first, 0, true},
		"forced by the other side":   {once, b, unknown, 1, true},
		"never written":              {once, b, unknown, 0, false},
		"from before two forces":     {force(once, a, first, third, 50), b, first, 10, true},
		"older, of the second":       {force(once, a, first, third, 50), c, second, 49, false},
		"adopted earlier, and older": {force(once, c, second, third, 50), a, first, 49, false},
		"adopted earlier, and newer": {force(once, c, second, third, 50), a, first, 50, true},
		"of the backup's lineage":    {force(never, a, unknown, third, 50), b, first, 10, true},
		"older, and not in a backup": {force(never, a, unknown, third, 50), b, unknown, 49, false},
	} {
		if got := x.v.Diverged(x.pool, x.superblock, x.seq); got != x.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

// TestForceRecordsNextMark: the number and the former lineage are forms of version 17.
func TestForceRecordsNextMark(t *testing.T) {
	m := newMachine(t)
	_, v := m.three()
	f := ForceVolume{Epoch: 1, Volume: v.ID, Version: 1, Place: v.Replicas[1], From: v.Lineage,
		Lineage: ids.NewLineage(), NextMark: 7}
	if got := needs(f, 1); got != DivergedSince {
		t.Fatalf("the command needs version %d", got)
	}
	m.do(FinishUpgrade{To: Version})
	m.do(f)
	if got := m.s.Volumes[v.ID].Adopted; got.NextMark != 7 || got.Previous != v.Lineage {
		t.Fatalf("%+v", got)
	}
}
