package cli

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// errNoSpace returns the error for a replacement whose remaining replicas cannot be moved.
func (w drainTarget) errNoSpace(out api.Emptying) error {
	name, advice := w.pool+" on "+w.node, ""
	if w.pool == "" {
		name = w.node
		advice = "\nTo do without " + name + " all the same: pmsapp node remove " + name + ". It shows what to do first"
	}

	var details strings.Builder
	printDrain(&details, name, out)

	return fmt.Errorf("%s is still in use, so leave its disks as they are.\n%sMeanwhile, %s%s", name, &details,
		w.describeAfterInterrupt(out.Finishes), advice)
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
	return strings.Join(parts, ", ")
}

// asTask adds to a task what the latest step of a replacement has reported. An obstacle counts as a failure, so that
// the command does not wait for it for ever.
func (w drainTarget) asTask(t api.Task, out api.Emptying) api.Task {
	t.Title, t.Blocked = cmp.Or(t.Title, "replacement"), out.HasNoSpace()

	switch obstacles := w.waitsFor(out); {
	case out.Done:
		t.Ended, t.State = true, api.TaskDone
	case t.Ended || t.State == api.TaskFailed:
	case obstacles != "":
		t.State, t.Why = api.TaskFailed, strings.TrimSuffix(obstacles, ".")
	default:
		t.Why = progressOf(out)
	}

	return t
}

// replace makes the call that replaces or removes a pool or a node. Unless once is set, it waits for the end, and
// returns nil only if all is done. If the leader names no task, the call is repeated instead.
func (e *env) replace(what drainTarget, once bool, call func() (api.Emptying, error)) (api.Emptying, error) {
	out, err := call()
	if err != nil || out.Done {
		return out, err
	}
	if once {
		if text := strings.TrimSpace(progressOf(out) + "\n" + what.waitsFor(out)); text != "" {
			e.printProgress(text)
		}

		return out, nil
	}

	goesOn := what.describeAfterInterrupt(out.Finishes)
	if e.promptTerminal() != nil && !out.HasNoSpace() {
		e.printProgress("This command waits until all is done. If you end it with Ctrl-C, " + goesOn + ".")
	}

	hasConsent := e.Yes || e.acceptedHarms != "" || len(e.Accept) > 0
	most, renewsConsent := out.BytesLeft, hasConsent && !e.leaderStoresConsent()
	_, err = e.await(watch{look: func(c *api.Client) (t api.Task, err error) {
		step := out
		if e.task() == "" || (what.pool == "" && e.isRemovedHere(what.node)) {
			step, err = call()
			most = max(most, step.BytesLeft)
			t.Done, t.Total = most-step.BytesLeft, most
		} else {
			t, err = c.Task(e.ctx, e.task(), api.TaskQuery{})
			step = *cmp.Or(t.Emptying, &api.Emptying{})
			step.Done = false // Only the task's result counts.

			if renewsConsent && !t.Ended && t.Why != "" {
				step, err = call()
				t.State = api.TaskRunning
			}
		}
		if err != nil {
			return t, err
		}

		step.Finishes = out.Finishes
		if t.State == api.TaskDone {
			step.Done, step.Removed = true, step.Removed || out.Finishes
		}
		out = step.After(&out)

		return what.asTask(t, out), nil
	}})
	if errors.Is(err, errHeldUp) && out.HasNoSpace() {
		err = what.errNoSpace(out)
		if hasConsent {
			err = fmt.Errorf("%w\nYour consent does not cover what has changed since. To give it again, repeat the "+
				"command", err)
		}

		return out, err
	}

	out.Finishes = out.Finishes && !out.Done

	return out, ifStopped(err, errors.New("interrupted: "+goesOn))
}

// leaderStoresConsent reports whether the leader applies the consent of a removal to its own steps. Otherwise only
// another call can do that.
func (e *env) leaderStoresConsent() bool {
	var u api.Upgrade
	err := e.call(func(c *api.Client) (err error) {
		u, err = c.Upgrade(e.ctx)
		return err
	})

	return err == nil && u.Version >= catalog.RemovalConsentSince
}
