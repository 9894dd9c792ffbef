package cli

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// replaceTimeout is how long the CLI command waits for a stalled replacement, which is blocked by an obstacle or has no
// leader, before it gives up. It is long enough for a machine to reboot.
const replaceTimeout = 3 * time.Minute

// obstacleClearDelay is how long an obstacle must be absent to count as cleared. Failed steps are retried in that time.
const obstacleClearDelay = time.Minute

// progressEvery is the minimum interval between two progress lines that differ only in the number of bytes.
const progressEvery = 10 * time.Second

// replacement tracks the progress of replacing a pool or a node, across the answers to the repeated API calls.
type replacement struct {
	what  drainTarget
	out   api.Emptying // the latest response, with the volume lists of all earlier responses merged in
	shown time.Time    // when the progress was last shown
	// These fields detect a stalled replacement. The field obstacle describes the latest obstacles, and the field seen
	// is when a response last reported them. The field since is when the stall began, or zero if there is no stall. The
	// field least is the number of bytes that were left to copy when the stall began.
	obstacle    string
	seen, since time.Time
	least       int64
}

// update records an API response, and returns the lines to print about new progress or new obstacles.
func (r *replacement) update(out api.Emptying, now time.Time) (lines []string) {
	was := r.out
	out.Fewer, out.OtherPool = union(was.Fewer, out.Fewer), union(was.OtherPool, out.OtherPool)
	out.Purged, out.Configured = union(was.Purged, out.Purged), was.Configured || out.Configured
	if len(out.Fewer) > 0 {
		out.SpaceHint = cmp.Or(out.SpaceHint, was.SpaceHint)
	}
	if r.out = out; out.Done {
		return nil
	}
	isFurther := out.Left != was.Left || out.Copying != was.Copying
	isDue := isFurther || out.BytesLeft != was.BytesLeft && now.Sub(r.shown) >= progressEvery
	if text := progressOf(out); isDue && text != "" {
		r.shown, lines = now, append(lines, text)
	}
	if isFurther || out.BytesLeft < r.least || now.Sub(r.seen) >= obstacleClearDelay {
		r.since = time.Time{}
	}
	if waits := r.what.waitsFor(out); waits != "" {
		if waits != r.obstacle {
			lines = append(lines, waits)
		}
		if r.obstacle, r.seen = waits, now; r.since.IsZero() {
			r.since, r.least = now, out.BytesLeft
		}
	}
	return lines
}

// isStuck tells whether obstacles have stalled the replacement for at least replaceTimeout.
func (r *replacement) isStuck(now time.Time) bool {
	return !r.since.IsZero() && now.Sub(r.since) >= replaceTimeout
}

// isOver tells whether there is nothing more to wait for: all is done, or the remaining replicas cannot be moved.
func (r *replacement) isOver() bool {
	return r.out.Done || len(r.out.Stays) > 0 && r.out.Left <= len(r.out.Stays) && r.out.Copying == 0
}

// errNoSpace returns the error for a replacement whose remaining replicas cannot be moved.
func (r *replacement) errNoSpace() error {
	name, advice := r.what.pool+" on "+r.what.node, ""
	if r.what.pool == "" {
		name = r.what.node
		advice = "\nTo do without " + name + " all the same: pmsapp node remove " + name + ". It shows what to do first"
	}

	var details strings.Builder
	printDrain(&details, name, r.out)

	return fmt.Errorf("%s is still in use, so leave its disks as they are.\n%sMeanwhile, %s%s", name, &details,
		r.what.describeAfterInterrupt(r.out.Finishes), advice)
}

func progressOf(out api.Emptying) string {
	var parts []string
	if out.Left > 0 {
		parts = append(parts, replicasLeft(out.Left))
	}
	switch {
	case out.Copying == 1:
		parts = append(parts, "1 new copy is not complete yet")
	case out.Copying > 1:
		parts = append(parts, fmt.Sprintf("%d new copies are not complete yet", out.Copying))
	}
	if out.BytesLeft > 0 {
		parts = append(parts, humanize.Size(out.BytesLeft)+" to go")
	}
	return strings.Join(parts, ", ")
}

// replace repeats a call until a pool or a node is replaced or removed, and shows the progress on standard error. If
// once is set, it makes a single call. It keeps retrying through a failover of the leader. Unless once is set, it
// returns nil only if all is done.
func (e *env) replace(c *api.Client, what drainTarget, once bool, call func() (api.Emptying, error)) (api.Emptying,
	error) {
	r, begun, pace := replacement{what: what}, false, waiter{pause: emptyPause / 2}
	err := pace.until(e.ctx, func() (bool, string, error) {
		out, err := call()
		switch {
		case err != nil && !begun:
			return false, "", err
		case e.ctx.Err() != nil && (err != nil || !out.Done):
			return false, "", errStopped
		case err != nil && !errors.Is(err, api.ErrInternal):
			fmt.Fprintf(e.Err, "The command has begun, and cannot go on: %s.\n",
				what.describeAfterInterrupt(r.out.Finishes))
			return false, "", err
		case err != nil:
			out = r.out
			out.Obstacles = []string{err.Error()}
		}
		c.Retry, c.Refused = replaceTimeout, 0
		lines := r.update(out, time.Now())
		if !begun && !once && !r.isOver() && e.promptTerminal() != nil {
			lines = slices.Insert(lines, 0, "This command waits until all is done. If you end it with Ctrl-C, "+
				what.describeAfterInterrupt(r.out.Finishes)+".")
		}
		for _, line := range lines {
			if !e.JSON {
				fmt.Fprintln(e.Err, line)
			}
		}
		if once || r.out.Done {
			return true, "", nil
		}
		if r.isOver() { // A script may wipe the disk after a success.
			return false, "", r.errNoSpace()
		}
		if r.isStuck(time.Now()) {
			then := "and repeat the command"
			if r.out.Finishes {
				then = "and the leader goes on by itself"
			}
			return false, "", fmt.Errorf("the replacement has made no progress for %v, and is not finished. %s\n"+
				"Fix that, %s", replaceTimeout, r.obstacle, then)
		}
		begun = true
		return false, "", nil
	})
	return r.out, ifStopped(err, fmt.Errorf("interrupted: %s", what.describeAfterInterrupt(r.out.Finishes)))
}
