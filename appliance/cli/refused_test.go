package cli

import (
	"fmt"
	"strings"
	"testing"
)

// typed runs a command at a terminal, at which "no" is typed as soon as there is a question. It returns what the
// terminal shows.
func (o *office) typed(t *testing.T, command string) (status int, seen string) {
	t.Helper()
	flags, _ := serveAPI(t, o)
	c := newConsole(t)
	fmt.Fprintln(c, "no")
	status = Run(t.Context(), append(strings.Fields(command), flags...), Streams{In: c.tty, Out: &strings.Builder{},
		Err: c.tty})
	fmt.Fprintln(c.tty, "It has ended.")
	c.awaits(t, "It has ended.")
	return status, c.seen.String()
}

// TestRefusedBefore: at a terminal, nobody is asked for consent to what the cluster refuses anyway.
func TestRefusedBefore(t *testing.T) {
	for _, command := range []string{"volume delete plain --purge", "volume delete vm1 --unexport --purge",
		"volume purge old", "share delete images --purge", "cluster upgrade finish"} {
		o := &office{refuse: "this is the reason"}
		status, seen := o.typed(t, command)
		if took := o.took(); status != failed || len(took) > 0 || strings.Contains(seen, "[y/N]") ||
			!strings.Contains(seen, o.refuse) {
			t.Errorf("%s: status %d, %q, %s", command, status, took, seen)
		}
	}
	for _, command := range []string{"lun unexport mapped", "lun unmap vm1 pve1", "lun export images"} {
		o := &office{}
		if _, seen := o.typed(t, command); len(o.took()) != 1 { // the node that gets the call refuses it
			t.Errorf("%s: %s", command, seen)
		}
	}
}
