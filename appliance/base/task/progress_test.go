package task

import "testing"

func TestProgressStaysWithinTheDataOfItsVolume(t *testing.T) {
	for name, c := range map[string]struct {
		data         int64
		before, want Progress
	}{
		"a sparse volume":           {300, Progress{100, 1100, 1000}, Progress{100, 300, 200}},
		"less work than data":       {300, Progress{100, 200, 100}, Progress{100, 200, 100}},
		"no estimate yet":           {300, Progress{0, 1100, -1}, Progress{0, 300, -1}},
		"more work than data":       {300, Progress{400, 1424, 1024}, Progress{400, 421, 21}},
		"the end":                   {300, Progress{400, 400, 0}, Progress{400, 400, 0}},
		"an outdated measurement":   {10, Progress{100, 1100, 1000}, Progress{100, 1100, 1000}},
		"measured before any write": {0, Progress{0, 1100, -1}, Progress{0, 1100, -1}},
	} {
		if got := c.before.Within(c.data); got != c.want {
			t.Errorf("%s: expected %+v, got %+v", name, c.want, got)
		}
	}
}
