package jobs

import (
	"fmt"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/backup/repository"
)

// TestCheckInSlices: a check of all data starts at its cursor, leaves no gap, and never records progress beyond damage.
func TestCheckInSlices(t *testing.T) {
	for _, x := range []struct {
		from    int
		stored  int64
		damaged float64 // the number of a damaged chunk
		want    string
	}{
		{0, 0, -1, "0-100 "},
		{0, checkSliceBytes, 10, "0-100 "},
		{0, 3 * checkSliceBytes, -1, "0-33 @33 33-66 @66 66-99 @99 99-100 "},
		{50, 4 * checkSliceBytes, -1, "50-75 @75 75-100 "},
		{0, 4 * checkSliceBytes, 30, "0-25 @25 25-50 25-100 "},
		{98, 1 << 50, -1, "98-99 @99 99-100 "},
	} {
		got := ""
		check := func(j repository.CheckJob) (out repository.Checked, _ error) {
			if got += fmt.Sprintf("%v-%v ", j.From, j.To); j.From <= x.damaged && x.damaged < j.To {
				out.Damage = []repository.Damage{{Backup: "b"}}
			}
			return out, nil
		}
		found, err := checkInSlices(repository.CheckJob{To: 100}, x.from, x.stored, check,
			func(percent int) error { got += fmt.Sprintf("@%d ", percent); return nil })
		if err != nil || got != x.want || (len(found.Damage) > 0) != (x.damaged >= 0) {
			t.Errorf("%+v: %q, %+v, %v", x, got, found, err)
		}
	}
}
