package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// This file implements `encryption on --replace`, which moves unencrypted pools to spare disks.

// readSpares reads the values of --replace. It returns nil if there are none. Paths may have colons and equals signs,
// so in NODE:OLD=NEW the path NEW is taken to begin at the first "=/".
func readSpares(values []string) (*[]api.Spare, error) {
	var all []api.Spare
	for _, text := range values {
		node, paths, _ := strings.Cut(text, ":")
		old, by, _ := strings.Cut(paths, "=/")
		if node == "" || strings.Contains(node, "/") || old == "" || by == "" {
			return nil, usageError{error: fmt.Errorf("--replace: %q is not like node1:/dev/sdb=/dev/sdc", text)}
		}
		all = append(all, api.Spare{Node: node, Pool: old, By: "/" + by})
	}
	if all == nil {
		return nil, nil
	}
	return &all, nil
}

// awaitDisks waits for the part of the disk encryption that the callback describes, and returns the final state.
func (e *env) awaitDisks(part func(api.DiskEncryption) api.Task) (d api.DiskEncryption, err error) {
	e.printNotice("The cluster goes on by itself, also if you stop this command.")

	_, err = e.await(watch{look: func(c *api.Client) (api.Task, error) {
		now, err := c.Encryption(e.ctx)
		if err != nil || now.Disks == nil {
			return api.Task{Ended: true, Why: "the cluster does not encrypt its disks any more"}, err
		}
		d = *now.Disks

		return part(d), nil
	}})

	return d, err
}

// awaitSpares waits until the spare disks have replaced their pools, and returns the resulting state of the encryption.
func (e *env) awaitSpares(begun api.DiskEncryption) (api.DiskEncryption, error) {
	d, err := e.awaitDisks(func(d api.DiskEncryption) api.Task {
		isLeft := slices.ContainsFunc(d.Spares, func(x api.SpareStatus) bool { return x.State != api.SpareDone })
		if !isLeft {
			return waitingFor("")
		}

		return api.Task{Title: "encryption", Why: escapeControls(d.Waits), Done: d.Done, Total: d.Total}
	})
	if err != nil {
		return d, err
	}
	return d, checkReplaced(begun.Spares, d)
}

// checkReplaced returns an error if an unencrypted pool that a spare disk should have replaced is still in use. That
// happens if the replacement was cancelled.
func checkReplaced(ordered []api.SpareStatus, now api.DiskEncryption) error {
	for _, x := range ordered {
		if x.State != api.SpareDone && slices.ContainsFunc(now.Nodes, func(n api.NodeLocks) bool {
			return n.Name == x.Node && slices.Contains(n.PlainPools, x.Pool)
		}) {
			return fmt.Errorf("the replacement of %s of %s was cancelled, so that pool is still unencrypted and in "+
				"use: name a disk for it again", escapeControls(x.Pool), escapeControls(x.Node))
		}
	}
	return nil
}

func copied(d api.DiskEncryption) string {
	if d.Total == 0 {
		return ""
	}
	return fmt.Sprintf(" (%s of %s copied)", humanize.Bytes(d.Done), humanize.Bytes(d.Total))
}

// printConversion says how far the disks are encrypted, and what is left for the admin.
func printConversion(w io.Writer, d api.DiskEncryption) {
	if d.Waits == "" {
		fmt.Fprintln(w, "All disks are encrypted.")
	} else {
		fmt.Fprintf(w, "The work on the disks is not finished, because %s%s\n", d.Waits, copied(d))
	}
	if len(d.PlainVolumes) > 0 {
		fmt.Fprintf(w, "Unencrypted pools still have replicas of %s. New replicas may go there, too.\n",
			humanize.Names(d.PlainVolumes))
	}
	if len(d.Left) > 0 {
		fmt.Fprintln(w, "This is left for you to do:")
	}
	for i, text := range d.Left {
		fmt.Fprintf(w, "  %d. %s\n", i+1, text)
	}
}

// unencryptedPools lists the unencrypted pools of a node, each with the disk that is to replace it.
func unencryptedPools(d *api.DiskEncryption, n api.NodeLocks) string {
	all := slices.Clone(n.PlainPools)
	for _, x := range d.Spares {
		if i := slices.Index(all, x.Pool); i >= 0 && x.Node == n.Name && x.State != api.SpareDone {
			all[i] += " (to " + x.By + ")"
		}
	}
	return strings.Join(all, ", ")
}
