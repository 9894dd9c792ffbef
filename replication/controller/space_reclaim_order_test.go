package controller

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

const testReserve = 50

// fullPool is a leader with one pool, and a model of what its node answers. Its snapshots are named after their volume
// and their number, as in v0.
type fullPool struct {
	*script
	bytes map[ids.ID]int64
	free  int64
}

// newFullPool takes what each scheduled snapshot of the volumes v, w and x holds, the oldest first. A negative number
// stands for a locked one.
func newFullPool(t *testing.T, held ...[]int64) *fullPool {
	p := &fullPool{script: &script{t: t, w: newWorld(), live: map[ids.Node]uint64{}}, bytes: map[ids.ID]int64{}}
	p.run("node a a.1", "points")

	var volumes, answers []string
	for i, list := range held {
		volume, answer := "vwx"[i:i+1], "cuts"
		p.run("volume " + volume + " a.1")

		for k, bytes := range list {
			name := fmt.Sprint(volume, k)
			p.run("has " + name + " " + volume + " schedule " + map[bool]string{true: "locked"}[bytes < 0])
			p.bytes[snapshotID(name)] = max(bytes, -bytes)
			answer += " " + name + "@"
		}

		volumes, answers = append(volumes, volume), append(answers, answer)
	}

	p.run("core a", "lead", "commit", "open a", "commit", "opened "+strings.Join(volumes, " "))
	p.run(answers...)
	p.c.measuresSnapshots = true
	return p
}

func snapshotID(name string) ids.ID { return ids.ID(volumeID(name)) }

func (p *fullPool) run(lines ...string) {
	for _, line := range lines {
		f := strings.Fields(line)
		p.do(f[0], f[1:])
	}
}

// reclaim reports a shortage, and returns the snapshot whose deletion the leader proposes, or "".
func (p *fullPool) reclaim(shortage string) string {
	p.out.Reset()
	p.run(shortage)

	return p.answerSearch()
}

// isRecordingReads tells whether the oldest proposal records which snapshots are being read.
func (p *fullPool) isRecordingReads() bool {
	if len(p.props) == 0 {
		return false
	}

	_, isRecord := p.props[0].(Propose).P.(catalog.SetReadSnapshots)

	return isRecord
}

// answerSearch plays the node until the search for space ends, and returns the same as reclaim.
func (p *fullPool) answerSearch() string {
	for isMeasured := false; len(p.props) == 0 || p.isRecordingReads(); {
		switch {
		case p.isRecordingReads():
			p.run("commit")
		case len(p.cmds) > 0 && p.cmds[0].(Command).C.Kind == peer.SnapshotSpace:
			p.run(fmt.Sprint("frees ", p.bytes[p.cmds[0].(Command).C.Point.ID]))
		case len(p.cmds) > 0:
			p.run("frees 0")
		case !isMeasured && strings.Contains(p.out.String(), "MeasureSnapshots"):
			isMeasured = true
			p.c.autoMoves.space = freeSpace{pools: []Space{{Pool: place("a.1").Pool, Reserved: testReserve}},
				at: p.now, fresh: true}
			p.step(SnapshotsMeasured{MeasureSnapshots{Epoch: p.w.view.Epoch, Place: place("a.1")},
				SnapshotUsage{Reserve: testReserve, Free: p.free, Bytes: p.bytes}})
		default:
			return ""
		}
	}

	drop := p.props[0].(Propose).P.(catalog.DropSnapshot)
	x, _ := snapshotIn(p.w.view, drop.Volume, drop.Snapshot)
	return x.Name
}

func TestVolumeThatTakesSpacePaysForIt(t *testing.T) {
	type held = [][]int64
	const almostFull = "filling a.1"

	for name, c := range map[string]struct {
		held           held
		shortage, want string
	}{
		"its oldest goes before older ones of others": {held{{1, 1}, {1, 400}}, almostFull, "w0"},
		"so does its last":                           {held{{30, 30, 1}, {400}}, almostFull, "w0"},
		"even if another one is the first to wait":   {held{{1, 1}, {400}}, "full v a", "w0"},
		"a surge counts before a long history":       {held{{90, 90, 1}, {100}}, almostFull, "w0"},
		"an empty snapshot does not shield the rest": {held{{30, 30, 1}, {0, 400}}, almostFull, "w0"},
		"without a surge the largest holder pays":    {held{{20, 10}, {30, 10}}, almostFull, "w0"},
		"others stay if they cannot help":            {held{{1, 1}, {-400}, {1, 1}}, "full w a", ""},
		"also if they wait themselves":               {held{{1, 1}, {-400}}, "full v a", ""},
		"others pay if that restores the reserve":    {held{{40, 20, 1}, {-400}}, "full w a", "v0"},
		"live data costs no small history":           {held{{1, 1}, {}}, "full w a", ""},
		"but a volume pays for its own writes":       {held{{1, 1}, {}}, "full v a", "v0"},
		"last snapshots count together":              {held{{20}, {21}, {19}}, almostFull, "w0"},
	} {
		if got := newFullPool(t, c.held...).reclaim(c.shortage); got != c.want {
			t.Errorf("%s: the leader deletes %q, want %q", name, got, c.want)
		}
	}
}

func TestBorrowedSpaceCostsNoSnapshot(t *testing.T) {
	for who, borrow := range map[string]func(p *fullPool){
		"an admin's rollback": func(p *fullPool) {
			p.run("discards v v0")
			p.step(ViewChanged{View: p.w.view})
		},
		"a promotion": func(p *fullPool) { p.c.borrowers = map[ids.Volume]int{volumeID("v"): 1} },
	} {
		for shortage, want := range map[string]string{"filling a.1": "", "full v a": "", "full x a": "",
			"full w a": "w0"} {
			p := newFullPool(t, []int64{-400, 100, 1}, []int64{400, 1}, nil)
			borrow(p)

			if got := p.reclaim(shortage); got != want {
				t.Errorf("%s, %s: the leader deletes %q, want %q", who, shortage, got, want)
			}
		}
	}
}

// TestReplicaThatAwaitsPruningCostsNoSnapshot: only a volume whose own writes wait pays in that replica's pool.
func TestReplicaThatAwaitsPruningCostsNoSnapshot(t *testing.T) {
	for _, c := range []struct{ unpruned, shortage, want string }{
		{"a.1", "filling a.1", ""},
		{"a.1", "full x a", ""},
		{"a.1", "full w a", "w0"},
		{"b.1", "filling a.1", "v0"},
	} {
		p := newFullPool(t, []int64{400, 1}, []int64{100, 1}, nil)
		p.c.view.Snapshots[volumeID("v")][0].Unpruned = []ids.Pool{place(c.unpruned).Pool}

		if got := p.reclaim(c.shortage); got != c.want {
			t.Errorf("%s, with %s unpruned: the leader deletes %q, want %q", c.shortage, c.unpruned, got, c.want)
		}
	}
}

// TestRecoveryCostsNoSnapshotUntilWritesWait enumerates what a recovery keeps in a pool only for a while.
func TestRecoveryCostsNoSnapshotUntilWritesWait(t *testing.T) {
	here, there, x := place("a.1"), place("b.1"), volumeID("x")

	withResync := func(rs resync) func(*Core) {
		rs.node = here.Node
		return func(c *Core) { c.current.vols[x].resyncs = []*resync{&rs} }
	}
	withTransfer := func(to catalog.Place) func(*Core) {
		return func(c *Core) {
			c.snapshots.transfers[x] = &transferQueue{volume: x, state: transfersSend, current: transfer{to: to},
				base: temporaryPoint{id: snapshotID("base"), pools: []ids.Pool{here.Pool, there.Pool}}}
		}
	}

	for recovery, begin := range map[string]func(*Core){
		"a running resync":                     withResync(resync{running: true}),
		"a resync that has filled the pool":    withResync(resync{fullFailures: 1}),
		"a resync that waits for a bad sector": withResync(resync{err: "no replica can read 4096 bytes"}),
		"a transfer into the pool":             withTransfer(here),
		"a transfer out of the pool":           withTransfer(there),
	} {
		for shortage, want := range map[string]string{"filling a.1": "", "full w a": "w0"} {
			p := newFullPool(t, []int64{1, 1}, []int64{400, 1}, nil)
			begin(p.c)

			if got := p.reclaim(shortage); got != want {
				t.Errorf("%s, %s: the leader deletes %q, want %q", recovery, shortage, got, want)
			}
		}
	}
}

func TestOutdatedReportOfAnAlmostFullPoolCostsNoSnapshot(t *testing.T) {
	for shortage, want := range map[string]string{"filling a.1": "", "full v a": "v0"} {
		p := newFullPool(t, []int64{400, 1})
		p.free = testReserve

		if got := p.reclaim(shortage); got != want {
			t.Errorf("%s, with the reserve free again: the leader deletes %q, want %q", shortage, got, want)
		}
	}
}

func TestSnapshotThatFoundNoSpaceCostsNothingInOtherPools(t *testing.T) {
	for free, want := range map[int64]string{0: "v0", 10 * testReserve: ""} {
		p := newFullPool(t, []int64{400, 1}, nil)
		p.free = free

		p.c.snapshots.reclaimForPoints([]catalog.SettledPoint{{Volume: volumeID("w")}})
		p.step(ViewChanged{View: p.w.view})

		if got := p.answerSearch(); got != want {
			t.Errorf("with %d bytes free: the leader deletes %q, want %q", free, got, want)
		}
	}
}

// searchAgain ends the search for space, and begins another when so many bytes are free.
func (p *fullPool) searchAgain(free int64) {
	p.c.snapshots.endSearch(p.c.snapshots.reclaims[0], true)
	p.free = free
	p.run("filling a.1")
}

func TestUndecidedDeletionIsRepeatedOnlyIfItIsStillAllowed(t *testing.T) {
	for meanwhile, c := range map[string]struct {
		happen func(*fullPool)
		want   string
	}{
		"nothing":      {func(*fullPool) {}, "v0"},
		"a reader":     {func(p *fullPool) { p.step(SnapshotReadBegan{Snapshot: snapshotID("v0")}) }, ""},
		"a new search": {func(p *fullPool) { p.searchAgain(0) }, "v0"},
		"new space":    {func(p *fullPool) { p.searchAgain(testReserve) }, ""},
		"a rollback":   {func(p *fullPool) { p.c.borrowers = map[ids.Volume]int{volumeID("v"): 1} }, ""},
	} {
		p := newFullPool(t, []int64{400})
		p.reclaim("filling a.1")
		p.run("unknown")
		c.happen(p)

		if got := p.reclaim("wait 2s"); got != c.want {
			t.Errorf("after %s: the leader deletes %q, want %q", meanwhile, got, c.want)
		}
	}
}

func TestNewSearchRepeatsUndecidedDeletionBeforeItChoosesAnother(t *testing.T) {
	p := newFullPool(t, []int64{400}, []int64{300})
	p.reclaim("filling a.1")
	p.run("unknown")

	p.bytes[snapshotID("w0")] = 500
	p.searchAgain(0)

	if got := p.reclaim("wait 2s"); got != "v0" {
		t.Errorf("the leader deletes %q, want v0, whose deletion may have been committed", got)
	}
}

func TestSnapshotIsNotReclaimedWhileItIsRead(t *testing.T) {
	p, id := newFullPool(t, []int64{400}), snapshotID("v0")
	expect := func(when, want string) {
		t.Helper()
		if got := p.reclaim("full v a"); got != want {
			t.Fatalf("%s: the leader deletes %q, want %q", when, got, want)
		}
	}

	p.step(SnapshotReadBegan{Snapshot: id})
	p.step(SnapshotReadBegan{Snapshot: id})
	p.step(SnapshotReadEnded{Snapshot: id})
	expect("while a second device reads it", "")

	p.step(SnapshotReadEnded{Snapshot: id, Linger: 20 * time.Second})
	p.run("wait 10s")
	expect("shortly after the last read", "")

	p.run("wait 11s")
	expect("when its protection has ended", "v0")
}

func TestBackupOrStandbyKeepsItsSnapshotUntilWritesWait(t *testing.T) {
	for name, c := range map[string]struct {
		isRestored, isDemoted bool
		shortage, want        string
	}{
		"nothing waits":             {shortage: "filling a.1"},
		"its own guest waits":       {shortage: "full v a", want: "v0"},
		"another guest waits":       {shortage: "full w a", want: "v0"},
		"somebody restores from it": {isRestored: true, shortage: "full v a"},
		"the sites are switching":   {isDemoted: true, shortage: "full w a"},
	} {
		p, id := newFullPool(t, []int64{400}, nil), snapshotID("v0")
		p.c.byID[volumeID("v")].Demoted = c.isDemoted
		p.step(SnapshotReadBegan{Snapshot: id, IsCopy: true})
		if c.isRestored {
			p.step(SnapshotReadBegan{Snapshot: id})
		}

		if got := p.reclaim(c.shortage); got != c.want {
			t.Errorf("%s: the leader deletes %q, want %q", name, got, c.want)
		}
	}
}

func TestWriteThatJoinsASearchGetsTheSpaceOfABackup(t *testing.T) {
	p := newFullPool(t, []int64{400}, []int64{1, 1})
	p.step(SnapshotReadBegan{Snapshot: snapshotID("v0"), IsCopy: true})
	p.run("filling a.1")

	search := p.c.snapshots.reclaims[0].search
	search.isListed = true // It has found no candidate.
	p.run("full v a")

	if got := p.answerSearch(); got != "v0" {
		t.Errorf("the leader deletes %q, want the snapshot of the backup", got)
	}
}

func TestNextLeaderSparesSnapshotThatWasBeingRead(t *testing.T) {
	former, id := newFullPool(t, []int64{400}), snapshotID("v0")
	former.step(SnapshotReadBegan{Snapshot: id})
	former.run("filling a.1")

	if len(former.props) != 1 {
		t.Fatalf("got %d proposals, want the record of the read", len(former.props))
	}

	next := newFullPool(t, []int64{400})
	next.c.view.ReadSnapshots = former.props[0].(Propose).P.(catalog.SetReadSnapshots).Snapshots
	next.c.snapshots.epoch = 0
	next.c.adoptView()

	if got := next.reclaim("full v a"); got != "" {
		t.Errorf("the next leader deletes %q, want it to wait for the reader", got)
	}
}

func TestReadProtectsSnapshotForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		events := make(chan Event, 10)
		tracker := &readTracker{step: func(ev Event) { events <- ev }, linger: readProtection}

		tracker.Reading()
		time.Sleep(readProtection - time.Minute)
		tracker.Reading()
		time.Sleep(readProtection - time.Minute)
		if len(events) != 1 {
			t.Fatalf("got %d events while the device is in use, want one", len(events))
		}

		time.Sleep(2 * time.Minute)
		tracker.Reading()
		time.Sleep(time.Minute)
		tracker.Closed()
		tracker.Closed()
		close(events)

		var got []Event
		for ev := range events {
			got = append(got, ev)
		}

		want := []Event{SnapshotReadBegan{}, SnapshotReadEnded{}, SnapshotReadBegan{},
			SnapshotReadEnded{Linger: readProtection - time.Minute}}
		if !slices.Equal(got, want) {
			t.Errorf("got the events %#v, want %#v", got, want)
		}
	})
}
