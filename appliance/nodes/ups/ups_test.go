package ups

import (
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/config"
)

// TestPowerTracker plays the answers of a UPS that is asked every 5 seconds.
func TestPowerTracker(t *testing.T) {
	for name, c := range map[string]struct{ answers, news string }{
		"the power fails for a moment":        {"OL|OL CHRG|OB DISCHRG|OB|OL CHRG", "..b.l"},
		"the battery gets low":                {"OL|OB|OB LB|OB LB|OL", ".be.l"},
		"a second time":                       {"OB|OB LB|OL|OB LB", "bele"},
		"low while on mains power":            {"OL|OL LB CHRG|OL", "..."},
		"it calibrates itself":                {"OL|OL CAL|OB LB CAL DISCHRG|OL", "...."},
		"it is not heard":                     {"OL|-|-|-|-|-|OL", "...s..h"},
		"it is not heard while on battery":    {"OL|OB|-|-|-|-", ".b..e."},
		"never heard":                         {"-|-|-|-|-|OL", "...s.h"},
		"heard in between":                    {"OB|-|-|OB|-|-|OB", "b......"},
		"the driver is started anew":          {"OB LB|WAIT|WAIT|OB LB|OL", "e...l"},
		"the driver does not come back":       {"OB|WAIT|WAIT|WAIT|OL", "b..el"},
		"no flags":                            {"OL|=|=|=|=|OL", "...s.h"},
		"neither mains nor battery":           {"OL|OFF|OFF|OFF|OL", "...sh"},
		"the battery is not low for a while":  {"OB LB|OB|OB LB|OL", "e..l"},
		"NUT is about to switch it off":       {"OB|OB LB|OB LB FSD|OB FSD|OL FSD", "bef.."},
		"NUT was started anew meanwhile":      {"OL|OL FSD|OL FSD|OL|OL FSD", ".f.lf"},
		"an earlier outage":                   {"OL CHRG FSD|OL FSD|OL", "o.h"},
		"an earlier one, and the next":        {"OL FSD|OB FSD|OB LB FSD|OL FSD|OL|OL FSD", "obelhf"},
		"an earlier one, and a new driver":    {"OL FSD|OB FSD|FSD|OB FSD|OL FSD", "ob..l"},
		"started while NUT switches it off":   {"OB LB FSD|OB LB FSD", "f."},
		"started on a battery that gets low":  {"OB|OB LB", "be"},
		"not heard after the battery was low": {"OB LB|-|-|-|-|OL", "e....l"},
	} {
		t.Run(name, func(t *testing.T) {
			var j powerTracker
			now, got := time.Unix(1e9, 0), ""
			for a := range strings.SplitSeq(c.answers, "|") {
				var flags []string
				if a != "-" {
					flags = strings.Fields(strings.Trim(a, "="))
				}
				got += string(".blefosh"[j.update(now, flags)])
				now = now.Add(5 * time.Second)
			}
			if got != c.news {
				t.Errorf("%s: %s, want %s", c.answers, got, c.news)
			}
		})
	}
}

// TestRecovery: after a shutdown a node serves again when the mains are back for good. It does not while NUT may still
// switch the UPS off, and it also does if nothing is left that could report the mains.
func TestRecovery(t *testing.T) {
	for name, c := range map[string]struct {
		answers string        // the answers, one for each minute; the last one is repeated
		back    time.Duration // when the node serves again
	}{
		"mains power after three minutes":            {"OB LB|OB LB FSD|WAIT|OL CHRG", 3 * time.Minute},
		"the UPS is not switched off":                {"OB LB FSD|OL FSD", 6 * time.Minute},
		"the mains fail again":                       {"OL FSD|OB LB FSD|OL FSD", 7 * time.Minute},
		"the machine with the server was turned off": {"OB LB FSD|-", 31 * time.Minute},
		"it stays on battery":                        {"OB", 0},
	} {
		t.Run(name, func(t *testing.T) {
			var r recovery
			text := strings.Split(c.answers, "|")
			start, back := time.Unix(1e9, 0), time.Duration(0)
			for at := time.Duration(0); at < time.Hour && back == 0; at += 5 * time.Second {
				now := text[min(int(at/time.Minute), len(text)-1)]
				if r.update(start.Add(at), strings.Fields(strings.Trim(now, "-"))) {
					back = at
				}
			}
			if back != c.back {
				t.Errorf("it serves after %v, not %v", back, c.back)
			}
		})
	}
}

// TestAnswers: errors of the server are explained, and answers that are not in NUT's protocol are reported as such.
func TestAnswers(t *testing.T) {
	for line, want := range map[string]string{
		"ERR UNKNOWN-UPS\n":                      "upsc -l",
		"ERR DATA-STALE\n":                       "cable",
		"ERR ACCESS-DENIED\n":                    "upsd.conf",
		"ERR FEATURE-NOT-CONFIGURED now\n":       "FEATURE-NOT-CONFIGURED",
		"SSH-2.0-OpenSSH_9.2\r\n":                "does not speak",
		"VAR other ups.status \"OL\"\n":          "does not speak",
		strings.Repeat("x", 2000) + "\n":         "answer",
		"VAR ups ups.status \"OL without an end": "answer",
	} {
		s := newServer(t)
		s.answer.Store(line)
		name, _ := config.ParseUPSName("ups@" + s.l.Addr().String())
		if flags, _, err := NewSession(name, Login{}).query(t.Context()); err == nil || !strings.Contains(err.Error(),
			want) {
			t.Errorf("%.30q: %v, %v", line, flags, err)
		}
	}
}

func FuzzStatus(f *testing.F) {
	f.Add("VAR ups ups.status \"OB LB\"\n")
	f.Add("ERR DATA-STALE\n")
	f.Fuzz(func(t *testing.T, line string) {
		if flags, err := parseStatus(line, "ups"); err == nil && flags == nil {
			t.Errorf("%q: neither a status nor an error", line)
		}
	})
}
