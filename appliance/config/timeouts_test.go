package config

import (
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/input"
)

// TestTunable: each key exists in the file, for the field that it names, and the defaults are within the allowed
// ranges.
func TestTunable(t *testing.T) {
	seen := map[*time.Duration]bool{}
	c := Default()
	for _, f := range Tunable() {
		p := f.In(&c.Timeouts)
		if seen[p] {
			t.Errorf("%s: another key has that field", f.Key)
		}
		seen[p] = true
		if err := f.Check(*p); err != nil {
			t.Error(err)
		}
		table, key, found := strings.Cut(f.Key, ".")
		text := "[timeouts]\n" + f.Key + " = \"" + FormatDuration(f.Max) + "\""
		if found {
			text = "[timeouts." + table + "]\n" + key + " = \"" + FormatDuration(f.Max) + "\""
		}
		got, err := Parse("name = \"n\"\n" + text)
		if err != nil || *f.In(&got.Timeouts) != f.Max {
			t.Errorf("%s: %v, %v", text, *f.In(&got.Timeouts), err)
		}
		for _, v := range []time.Duration{f.Min - 1, f.Max + 1} {
			if err := f.Check(v); !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), f.Key) {
				t.Errorf("%s may be %v: %v", f.Key, v, err)
			}
		}
		if err := f.Check(0); (err == nil) != (f.Never || f.Min == 0) {
			t.Errorf("%s = 0: %v", f.Key, err)
		}
	}
	if h, p := reflect.TypeFor[HostTimeouts](), reflect.TypeFor[PeerTimeouts](); len(seen) != 2+h.NumField()+
		p.NumField() {
		t.Errorf("%d keys", len(seen))
	}
}

func TestFormatDuration(t *testing.T) {
	for d, want := range map[time.Duration]string{0: "0", time.Minute: "1m", time.Hour: "1h", 90 * time.Second: "1m30s",
		100 * time.Millisecond: "100ms", 20 * time.Minute: "20m", 10 * time.Second: "10s",
		time.Hour + time.Second: "1h0m1s"} {
		got := FormatDuration(d)
		back, err := input.Duration(got)
		if got != want || err != nil || back != d {
			t.Errorf("%v: %s, read as %v, %v", d, got, back, err)
		}
	}
	if _, err := input.Duration("30"); err == nil || !strings.Contains(err.Error(), `write "30s"`) {
		t.Error(err)
	}
}
