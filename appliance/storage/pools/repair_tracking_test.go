package pools

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// TestRepairAwaitsScrub: a repair is reported until each volume of the pool was scrubbed after it, also after restarts.
func TestRepairAwaitsScrub(t *testing.T) {
	file, now := filepath.Join(t.TempDir(), repairedFile), time.Unix(1e9, 0)
	used, empty := replica.PoolInfo{ID: ids.NewPool()}, replica.PoolInfo{ID: ids.NewPool()}
	used.Repaired, empty.Repaired = now, now
	p, st, open := &Pools{}, catalog.Empty(), []replica.PoolInfo{used, empty}
	st.Volumes = map[ids.Volume]catalog.Volume{}
	scrub := func(id byte, began time.Time) {
		at := []catalog.Place{{Pool: used.ID}}
		st.Volumes[ids.Volume{id}] = catalog.Volume{Replicas: at, InSync: at, Scrub: &catalog.ScrubReport{Began: began}}
	}
	expect := func(when string, inUsed, inEmpty bool) {
		t.Helper()
		now = now.Add(40 * time.Minute)
		if err := p.repairs.update(file, open, st, now); err != nil {
			t.Fatal(err)
		}
		if p.AwaitsScrub(used.ID) != inUsed || p.AwaitsScrub(empty.ID) != inEmpty {
			t.Fatalf("%s: %v", when, p.repairs.open)
		}
	}
	scrub(1, now.Add(-time.Second))
	scrub(2, now.Add(-time.Second))
	expect("after the repair", true, true)
	expect("a while later", true, true)
	p, open = &Pools{}, nil
	expect("after a restart", true, true)
	scrub(1, now)
	expect("after one scrub", true, true)
	expect("an hour after the restart", true, false)
	scrub(2, now)
	st.Volumes[ids.Volume{2}].Scrub.Pools = []ids.Pool{empty.ID}
	expect("after a scrub that the replica has missed", true, false)
	scrub(2, now)
	open = []replica.PoolInfo{used}
	expect("after both scrubs", false, false)
	p, open = &Pools{}, nil
	expect("after another restart", false, false)
}

func TestRepairUnderAWrongClockAwaitsTheNextScrub(t *testing.T) {
	today := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

	for _, wrong := range []time.Time{time.Unix(60, 0), today.AddDate(10, 0, 0)} {
		pool := replica.PoolInfo{ID: ids.NewPool(),
			Repaired: wrong}
		places, scrub := []catalog.Place{{Pool: pool.ID}}, &catalog.ScrubReport{Began: today.Add(-time.Hour)}

		p, st, file := &Pools{}, catalog.Empty(), filepath.Join(t.TempDir(), repairedFile)
		st.Volumes[ids.Volume{1}] = catalog.Volume{Replicas: places, InSync: places, Scrub: scrub}

		expect := func(now time.Time, want bool) {
			err := p.repairs.update(file, []replica.PoolInfo{pool}, st, now)
			if got := p.AwaitsScrub(pool.ID); err != nil || got != want {
				t.Errorf("a repair of %v, at %v: got a warning: %v, and %v; want %v", wrong, now, got, err, want)
			}
		}

		expect(wrong, true)
		expect(today, true)
		scrub.Began = today.Add(time.Minute)
		expect(today.Add(time.Hour), false)
	}
}
