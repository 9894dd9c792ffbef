package schedule

import (
	"slices"
	"testing"
	"time"
)

func TestWrongDateTakesNoOtherSnapshotsPlace(t *testing.T) {
	const day = 24 * time.Hour
	calendar, err := Times{Every: Day, Zone: "UTC"}.Calendar()
	if err != nil {
		t.Fatalf("expected a calendar, got %v", err)
	}

	for name, c := range map[string]struct {
		days    []int // the dates, in the order in which the snapshots were made
		trust   Trust
		deleted []int
	}{
		"a right clock":                    {[]int{1, 2, 3, 4}, Trusted, []int{1}},
		"a right clock after a restart":    {[]int{1, 2, 3, 4}, Unproven, []int{1}},
		"a jump that the process has seen": {[]int{1, 2, 3, 4}, Jumped, nil},
		"a start in the future":            {[]int{1, 2, 3, 900}, Unproven, nil},
		"a start in the past":              {[]int{1, 2, 3, -900}, Unproven, nil},
		"two starts in the future":         {[]int{1, 2, 3, 500, 900}, Unproven, nil},
		"an hour after an outage":          {[]int{1, 2, 3, 900}, Trusted, []int{1}},
		"the first date after the future":  {[]int{2, 3, 900, 4}, Trusted, nil},
		"the second date after the future": {[]int{3, 900, 4, 5}, Trusted, []int{900}},
		"the second date after the past":   {[]int{2, 3, -900, 4, 5}, Trusted, []int{2, -900}},
		"a start just before a due time":   {[]int{1, 2, 3, 900, 901}, Unproven, nil},
		"the past, across a due time":      {[]int{1, 2, 3, -900, -899}, Trusted, nil},
		"a clock that stays behind":        {[]int{1, 2, 3, -900, -899, -898}, Trusted, []int{1, 2, 3}},
		"a wrong date in a gap":            {[]int{2, 4, 3, 6, 7}, Trusted, []int{2, 3}},
		"a future date that comes again":   {[]int{2, 4, 3, 4}, Trusted, []int{4}},
	} {
		var times []time.Time
		for _, d := range c.days {
			times = append(times, time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC).Add(time.Duration(d)*day))
		}

		var deleted []int
		for i, rule := range calendar.Retain(Keep{Daily: 3}, times, day, c.trust) {
			if rule == None {
				deleted = append(deleted, c.days[i])
			}
		}

		if !slices.Equal(deleted, c.deleted) {
			t.Errorf("%s: expected the days %v to be deleted, got %v", name, c.deleted, deleted)
		}
	}
}
