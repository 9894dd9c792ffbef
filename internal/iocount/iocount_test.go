package iocount

import (
	"testing"
	"time"
)

func TestCounter(t *testing.T) {
	var c Counter
	if got := c.Totals().Within(0.99); got != 0 {
		t.Errorf("without requests the p99 is %v", got)
	}
	for range 98 {
		c.Add(4096, 200*time.Microsecond)
	}
	before := c.Totals()
	c.Add(512, 60*time.Millisecond)
	c.Add(512, 90*time.Millisecond)
	now := c.Totals()
	if got := now.Within(0.99); got != 75*time.Millisecond {
		t.Errorf("the p99 is %v", got)
	}
	d := now.Since(before)
	if d.Count() != 2 || d.Bytes != 1024 || d.Nanos != 150e6 || before.Plus(d) != now {
		t.Errorf("the difference is %+v", d)
	}
	if got := d.Since(now); got != d {
		t.Errorf("a counter that began anew has counted %+v", got)
	}
	c.Add(0, time.Hour)
	if got := c.Totals().Within(1); got != 30*time.Second {
		t.Errorf("above the last class: %v", got)
	}
}
