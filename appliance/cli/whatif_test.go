package cli

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// TestOlderLeaderAsks: a person is asked before something is taken away, also if the leader does not know the call that
// tells what is left. A script is not.
func TestOlderLeaderAsks(t *testing.T) {
	for _, command := range []string{"node remove b", "volume replica remove vm1 --node b",
		"snapshot create vm1 --lock-until " + time.Now().AddDate(0, 6, 0).Format(time.DateOnly)} {
		o := &office{older: true}
		flags, _ := serveAPI(t, o)
		args, c, end := slices.Concat(strings.Fields(command), flags), newConsole(t), make(chan int, 1)
		go func() {
			end <- Run(t.Context(), args, Streams{In: c.tty, Out: &strings.Builder{}, Err: c.tty})
			fmt.Fprintln(c.tty, "It has ended, with or without [y/N] ")
		}()
		c.awaits(t, "[y/N] ")
		fmt.Fprintln(c, "no")
		if status := <-end; status == done || len(o.took()) > 0 || !strings.Contains(c.seen.String(), olderRelease) {
			t.Errorf("%s: status %d, %q, %s", command, status, o.took(), c.seen.String())
		}
		script := Streams{In: strings.NewReader(""), Out: &strings.Builder{}, Err: &strings.Builder{}}
		if status := Run(t.Context(), args, script); status != done || len(o.took()) == 0 {
			t.Errorf("%s in a script: status %d", command, status)
		}
	}
}
