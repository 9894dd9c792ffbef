package capacity

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/schedule"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// history is a volume with 100 GiB of data, and the snapshots s0, s1 and so on.
type history struct {
	Cluster
	volume   catalog.Volume
	schedule catalog.Schedule
}

// newHistory makes a snapshot for each period, after which so many GiB were overwritten. The last period is half over.
func newHistory(period time.Duration, lockDays int, overwritten ...int64) *history {
	h := &history{State: catalog.Empty(), Now: time.Unix(1.8e9, 0)}
	h.volume = catalog.Volume{ID: ids.Volume{1}, Name: "vm", Size: 200 << 30, InSync: []catalog.Place{{}}}
	h.schedule = catalog.Schedule{ID: ids.ID{1}, Volumes: []string{"*"}, LockDays: lockDays,
		Times: schedule.Times{Every: int64(period.Seconds())}}

	usage := replica.SpaceUsage{Data: 100 << 30, Points: map[ids.ID]int64{}}
	var list []catalog.Snapshot
	for i, gibibytes := range overwritten {
		x := catalog.Snapshot{ID: ids.ID{byte(i), 1}, Volume: h.volume.ID, Name: fmt.Sprint("s", i), Time: h.Now,
			CompleteIn: []ids.Pool{{}}, Due: &catalog.ScheduleSlot{Schedule: h.schedule.ID}}
		list = append(list, x)
		usage.Points[x.ID] = gibibytes<<30 + logStep
		h.schedule.Done = h.Now
		h.Now = h.Now.Add(period)
	}

	h.Now = h.Now.Add(-period / 2)
	h.State.Volumes[h.volume.ID] = h.volume
	h.State.Snapshots = map[ids.Volume][]catalog.Snapshot{h.volume.ID: list}
	h.Used = Used{replicaIn{volume: h.volume.ID}: usage}

	return h
}

func (h *history) snapshot(i int) *catalog.Snapshot { return &h.State.Snapshots[h.volume.ID][i] }

// acknowledge records an incident about the snapshot i, which was acknowledged a minute after the snapshot j.
func (h *history) acknowledge(i, j int, acceptedGiB int64) *history {
	h.State.Incidents = []catalog.Incident{{Kind: catalog.UnusualRewrite, Volume: h.volume.ID,
		Since: h.snapshot(i).Time, Acknowledged: h.snapshot(j).Time.Add(time.Minute), AcceptedBytes: acceptedGiB << 30}}

	return h
}

// scaleToMebibytes makes the volume small: what was a GiB is a MiB.
func scaleToMebibytes(h *history) {
	key := replicaIn{volume: h.volume.ID}
	usage := h.Used[key]

	usage.Data >>= 10
	for id, bytes := range usage.Points {
		usage.Points[id] = (bytes-logStep)>>10 + logStep
	}

	h.Used[key] = usage
}

// misdate moves the date of the snapshot i by some years.
func misdate(i, years int) func(*history) {
	return func(h *history) { h.snapshot(i).Time = h.snapshot(i).Time.AddDate(years, 0, 0) }
}

// loseHistory says that a full pool has deleted the snapshots before s0.
func loseHistory(h *history) {
	h.State.Incidents = []catalog.Incident{{Kind: catalog.SnapshotsLost, Volume: h.volume.ID,
		Time: h.snapshot(0).Time.Add(-time.Minute)}}
}

// addVolume adds a volume with as much data to the pool. So many GiB of it were overwritten after its only snapshot.
func (h *history) addVolume(name string, gibibytes int64) *history {
	v, x := h.volume, *h.snapshot(0)
	v.ID, v.Name = ids.Volume(ids.New()), name
	x.ID, x.Volume = ids.New(), v.ID

	h.State.Volumes[v.ID], h.State.Snapshots[v.ID] = v, []catalog.Snapshot{x}
	h.Used[replicaIn{volume: v.ID}] = replica.SpaceUsage{Data: 100 << 30,
		Points: map[ids.ID]int64{x.ID: gibibytes<<30 + logStep}}

	return h
}

func (h *history) with(change func(*history)) *history {
	change(h)

	return h
}

func TestUnusualRewriteNamesLastSnapshotFromBefore(t *testing.T) {
	const hour, day = time.Hour, 24 * time.Hour
	idleForMonth := func(h *history) {
		h.Now = h.Now.Add(30 * day)
		h.schedule.Done = h.Now.Add(-time.Minute)
	}

	for _, c := range []struct {
		name    string
		history *history
		want    string // empty: nothing is unusual
	}{
		{"a quiet volume", newHistory(hour, 7, 1, 1, 2, 1), ""},
		{"a fast attack", newHistory(hour, 7, 1, 1, 2, 30), "s3"},
		{"an attack over several snapshots", newHistory(hour, 7, 1, 1, 8, 8, 8), "s2"},
		{"an attack that has ended", newHistory(hour, 7, 1, 1, 40, 0, 0), "s2"},
		{"an earlier burst", newHistory(hour, 7, 0, 3, 0, 30), "s3"},
		{"an attack after the first snapshot", newHistory(hour, 7, 30), "s0"},
		{"an attack after a month without changes", newHistory(hour, 7, 1, 1, 30).with(idleForMonth), "s2"},
		{"the first unit of a small volume's log", newHistory(hour, 7, 0, 2, 40).with(scaleToMebibytes), "s2"},
		{"a burst of a small part", newHistory(hour, 7, 0, 0, 0, 15), ""},
		{"a recorder that always rewrites much", newHistory(hour, 7, 25, 25, 25, 30), ""},
		{"a nightly job", newHistory(day, 7, 25, 25, 25, 25), ""},
		{"a rewrite of two days ago", newHistory(hour, 7, slices.Concat([]int64{1, 40}, make([]int64, 48))...), ""},
		{"a new volume without locks", newHistory(hour, 0, 1, 30), "s1"},
		{"the first snapshot without locks", newHistory(hour, 0, 30), "s0"},
		{"an attack over the first two snapshots", newHistory(hour, 0, 12, 12), "s0"},
		{"the same writes after a loss of history", newHistory(hour, 0, 12, 12).with(loseHistory), ""},
		{"an attack after a loss of history", newHistory(hour, 0, 30).with(loseHistory), "s0"},
		{"a new volume that was empty at first", newHistory(hour, 0, 0, 6, 6, 6, 6, 6), ""},
		{"a slow attack on an archive", newHistory(hour, 0, 8, 8, 8, 8).with(misdate(0, -1)), "s1"},
		{"a snapshot that a person made", newHistory(hour, 0, 30).with(func(h *history) {
			h.snapshot(0).Due = nil
		}), ""},
		{"the schedule of another program", newHistory(hour, 0, 30).with(func(h *history) {
			h.snapshot(0).Due, h.snapshot(0).By = nil, catalog.BySchedule
		}), "s0"},
		{"an accepted rewrite that goes on", newHistory(hour, 0, 1, 1, 1, 30, 60, 30).acknowledge(3, 4, 1), ""},
		{"an accepted recorder", newHistory(hour, 0, 25, 25, 25, 25, 25, 25).acknowledge(0, 1, 1), ""},
		{"an attack after an accepted rewrite", newHistory(hour, 0, 30, 1, 1, 1, 30).acknowledge(0, 1, 1), "s4"},
		{"an attack after a rollback", newHistory(hour, 0, 30).acknowledge(0, 0, 0), "s0"},
		{"an older volume without locks", newHistory(hour, 0, 1, 1, 1, 30), "s3"},
		{"a rollback", newHistory(hour, 7, 1, 1, 30).with(func(h *history) {
			h.snapshot(2).By = catalog.ByItself
		}), ""},
		{"snapshots of two schedules", newHistory(hour, 7, 1, 12, 0, 12).with(func(h *history) {
			h.snapshot(2).Time = h.snapshot(3).Time.Add(-time.Second)
		}), "s1"},
		{"an acknowledged rewrite", newHistory(hour, 7, 1, 30, 30).acknowledge(1, 2, 30), ""},
		{"more after the acknowledgement", newHistory(hour, 7, 1, 30, 60).acknowledge(1, 2, 30), "s2"},
		{"an attack after a date in the future", newHistory(hour, 7, 1, 1, 30, 30).with(misdate(2, 10)), "s2"},
		{"an attack before a date in the past", newHistory(hour, 7, 1, 1, 1, 30, 30).with(misdate(4, -10)), "s3"},
		{"an acknowledged rewrite after a date in the future",
			newHistory(hour, 7, 1, 1, 30).acknowledge(2, 2, 30).with(misdate(2, 10)), ""},
		{"a second attack", newHistory(hour, 7, 1, 30, 1, 1, 30).acknowledge(1, 2, 0), "s4"},
	} {
		h := c.history
		h.State.Schedules = map[ids.ID]catalog.Schedule{h.schedule.ID: h.schedule}

		var rewrite Rewrite
		if all := h.UnusualRewrites([]catalog.Volume{h.volume}); len(all) > 0 {
			rewrite = all[0]
		}

		if rewrite.Since.Name != c.want {
			t.Errorf("%s: expected an unusual rewrite since %q, got one of %d GiB since %q", c.name, c.want,
				rewrite.Bytes>>30, rewrite.Since.Name)
		}
	}
}

func TestSmallerRewritesAreUnusualIfTheyHaveFilledPool(t *testing.T) {
	const hour = time.Hour

	for name, c := range map[string]struct {
		history *history
		freeGiB int64 // of 240 GiB, so the reserve is 12 GiB
		want    []string
	}{
		"a pool with space":           {newHistory(hour, 0, 15), 20, nil},
		"an almost full pool":         {newHistory(hour, 0, 15), 11, []string{"vm"}},
		"far less than the reserve":   {newHistory(hour, 0, 6), 11, nil},
		"the usual writes":            {newHistory(hour, 0, 9, 10), 11, nil},
		"a loss of history":           {newHistory(hour, 0, 15).with(loseHistory), 11, nil},
		"several snapshots":           {newHistory(hour, 0, 0, 0, 0, 5, 5, 5), 11, []string{"vm"}},
		"several volumes":             {newHistory(hour, 0, 6).addVolume("db", 6), 11, []string{"db", "vm"}},
		"a volume beside a large one": {newHistory(hour, 0, 15).addVolume("db", 3), 11, []string{"vm"}},
	} {
		h := c.history
		h.State.Schedules = map[ids.ID]catalog.Schedule{h.schedule.ID: h.schedule}
		h.Pools = []Pool{{Size: 240 << 30, Free: c.freeGiB << 30}}

		var got []string
		for _, rewrite := range h.UnusualRewrites(h.State.VolumesByName()) {
			got = append(got, h.State.Volumes[rewrite.Since.Volume].Name)
		}

		if !slices.Equal(got, c.want) {
			t.Errorf("%s: expected unusual rewrites of %v, got %v", name, c.want, got)
		}
	}
}

func TestAcknowledgementAcceptsNothingAfterRollback(t *testing.T) {
	const hour = time.Hour

	for name, c := range map[string]struct {
		history *history
		accepts bool
	}{
		"no rollback":               {newHistory(hour, 0, 30), true},
		"a snapshot after the stop": {newHistory(hour, 0, 30, 0), true},
		"a rollback that discards":  {newHistory(hour, 0, 1), false},
		"a rollback that keeps data": {newHistory(hour, 0, 30, 30).with(func(h *history) {
			h.snapshot(1).By = catalog.ByItself
		}), false},
	} {
		h := c.history
		h.State.Incidents = []catalog.Incident{{Kind: catalog.UnusualRewrite, Volume: h.volume.ID,
			Since: h.snapshot(0).Time, Bytes: 25 << 30}}

		if bytes := h.AcceptedBytes(h.volume); (bytes > 0) != c.accepts {
			t.Errorf("%s: expected that data is accepted: %t, got %d bytes", name, c.accepts, bytes)
		}
	}
}
