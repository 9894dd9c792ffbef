package mirror

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// TestSlowJoiner: a client is spared the wait for a joiner only while that keeps up. A joiner that makes it wait for
// seconds again and again is given up, unless the member is slow, too.
func TestSlowJoiner(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		name           string
		member, joiner time.Duration
		waits, ends    bool
	}{
		{"quick", ms, 10 * ms, false, false},
		{"a slow line", ms, 400 * ms, true, false},
		{"far too slow", ms, 3 * time.Second, true, true},
		{"both are slow", time.Second, 3 * time.Second, true, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newScript(t)
			do := func(format string, a ...any) { s.command(strings.Fields(fmt.Sprintf(format, a...))) }
			has := func(text string) bool { return strings.Contains(s.out.String(), text) }
			for _, line := range []string{"open self=A members=A", "ok c1", "resync B empty", "ok c2"} {
				do("%s", line)
			}
			waits := false
			for i := 0; i < 6 && !has("resync aborted"); i++ {
				do("write w%d 0 128k", i)
				first, last := s.sent-1, s.sent
				do("tick %v", c.member)
				do("ok c%d", first)
				waits = !has(fmt.Sprintf("w%d is done", i))
				do("tick %v", c.joiner-c.member)
				do("ok c%d", last)
			}
			if waits != c.waits || has("resync aborted") != c.ends || has("member slow B") != c.ends {
				t.Error(s.out.String())
			}
		})
	}
}
