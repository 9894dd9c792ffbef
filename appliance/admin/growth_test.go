package admin

import (
	"testing"
)

func TestDaysLeft(t *testing.T) {
	for _, c := range []struct{ free, perDay, want int64 }{
		{100, 10, 10}, {109, 10, 10}, {9, 10, 0}, {0, 10, 0}, {100, 0, -1}, {100, -5, -1}, {3650, 10, 365},
		{3661, 10, -1},
	} {
		if got := daysLeft(c.free, c.perDay); got != c.want {
			t.Errorf("%d free, %d a day: %d days, want %d", c.free, c.perDay, got, c.want)
		}
	}
}
