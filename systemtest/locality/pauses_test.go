package locality

import (
	"cmp"
	"encoding/json"
	"flag"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

var perRow = flag.Int("per-row", 0, "TestSingleFaults: repeat trials until each row of the manual has so many pauses")

// pausesVariable names the directory in which the trials, which are processes of their own, leave their pauses.
const pausesVariable = "PMSAPP_TEST_PAUSES"

// stuckAfter is a pause that no busy machine explains. Guests that wait so long have not outlasted the fault: the
// kernel has ended it, by giving up on a hanging disk or a connection.
const stuckAfter = time.Minute

// These are the pauses that the README promises to stay under.
const (
	singleFaultLimit = 8 * time.Second
	powerLimit       = 4 * time.Second // for a machine that dies
)

// limitOf returns the promised limit for the pauses of a row.
func (x *trial) limitOf(row string) time.Duration {
	switch {
	case *release != "": // Older versions are only measured.
		return stuckAfter
	case row == powerRow && !x.hasFullLink:
		return powerLimit
	}

	return singleFaultLimit
}

// measuredPause is the longest pause of a trial's guests while its fault lasted.
type measuredPause struct {
	Row, Trial string
	Took       time.Duration
}

// repeatedPerRow repeats trials in which guests go on, until each row of the manual's table has at least count of them.
func repeatedPerRow(trials []*trial, count int) []*trial {
	rows := map[string][]*trial{}
	for _, x := range trials {
		if x.promise.guests != noGuests {
			rows[x.kind.row] = append(rows[x.kind.row], x)
		}
	}

	for _, name := range slices.Sorted(maps.Keys(rows)) {
		row := rows[name]
		for i := len(row); i < count; i++ {
			trials = append(trials, row[i%len(row)])
		}
	}

	return trials
}

// collectPauses prints the pauses by row when all trials have ended.
func collectPauses(t *testing.T) {
	dir := t.TempDir()

	// t.Setenv is not for parallel tests, and no other test reads this variable.
	err := os.Setenv(pausesVariable, dir)
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() {
		rows := readPauses(t, dir)
		for _, name := range slices.Sorted(maps.Keys(rows)) {
			row := rows[name]
			slices.SortFunc(row, func(a, b measuredPause) int { return cmp.Compare(a.Took, b.Took) })

			longest := row[len(row)-1]
			t.Logf("%s The median of %d pauses is %.2f s, and the longest %.2f s (%s).", name, len(row),
				row[len(row)/2].Took.Seconds(), longest.Took.Seconds(), longest.Trial)
		}
	})
}

func readPauses(t *testing.T, dir string) map[string][]measuredPause {
	files, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}

	rows := map[string][]measuredPause{}
	for _, file := range files {
		content, err := os.ReadFile(filepath.Join(dir, file.Name()))
		if err != nil {
			t.Fatal(err)
		}

		var p measuredPause
		err = json.Unmarshal(content, &p)
		if err != nil {
			t.Fatal(err)
		}

		rows[p.Row] = append(rows[p.Row], p)
	}

	return rows
}

// recordFaultPause counts a pause for the row of this trial. If one node was struck, it also counts for that node's
// role, because the timeouts for a leader and for a follower differ.
func (x *trial) recordFaultPause(took time.Duration) {
	x.recordPause(x.kind.row, took)

	switch {
	case len(x.at) != 1:
	case x.at[0] == x.leader:
		x.savePause(x.kind.row+" (leader)", took)
	case x.at[0] < x.hosts:
		x.savePause(x.kind.row+" (follower)", took)
	}
}

// recordRepairPause counts the pause at the end of a fault, unless the fault itself has stopped guests.
func (x *trial) recordRepairPause(took time.Duration) {
	if x.promise.guests == allGuests {
		x.recordPause("A fault ends.", took)
	}
}

// recordPause counts a pause for a row, and fails the trial if it has reached the promised limit.
func (x *trial) recordPause(row string, took time.Duration) {
	if limit := x.limitOf(row); took >= limit {
		x.T.Errorf("%s Expected a pause under %v, but it took %.2f s.", row, limit, took.Seconds())
	}

	x.savePause(row, took)
}

// savePause leaves a pause of this trial for collectPauses.
func (x *trial) savePause(row string, took time.Duration) {
	file, err := os.CreateTemp(os.Getenv(pausesVariable), "")
	x.Must(err)
	defer file.Close()

	x.Must(json.NewEncoder(file).Encode(measuredPause{row, x.title, took}))
}
