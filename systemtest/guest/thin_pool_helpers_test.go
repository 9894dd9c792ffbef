package guest

import (
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// This file has the helpers of thin_pool_test.go.

// thinPoolFreeMiB asks LVM, and not the program that the node's reports come from.
func (m *nodeMachine) thinPoolFreeMiB() float64 {
	free, err := strconv.ParseFloat(m.do(`lvs --noheadings --nosuffix --units m -o size,data_percent pve/data |
awk '{ print $1 * (100 - $2) / 100 }'`), 64)
	if err != nil {
		m.t.Fatal(err)
	}

	return free
}

// fillThinPool lets the local guest write until so many MiB are left. A chunk has 64 KiB, or 128 sectors.
func (m *nodeMachine) fillThinPool(leftMiB int) {
	m.do(`free=$(dmsetup status pve-data-tpool | awk '{ split($6, chunks, "/"); print chunks[2] - chunks[1] }')
written=$(dmsetup status pve-local | awk '{ print $4 / 128 }')
dd if=/dev/zero of=/dev/pve/local bs=4M seek=$((written << 16)) count=$((free - %d * 16 << 16)) \
	iflag=count_bytes oflag=direct,seek_bytes`, leftMiB)
}

func (s thinSite) createLUN(name, size string) {
	s.a.do("pmsapp volume create %[1]s --size %[2]s; pmsapp lun export %[1]s --everybody --yes", name, size)
}

func (s thinSite) urlOf(volume string) (url string) {
	s.awaitStatus("the LUN of "+volume, func(status api.Status) bool {
		for _, v := range status.Volumes {
			if v.Name == volume && v.Served && v.LUN != nil {
				url = fmt.Sprintf("iscsi://%s/%s/%d", virtualAddress, v.LUN.Target, v.LUN.Number)
			}
		}

		return url != ""
	})

	return url
}

// writeNewData writes a range of the volume "new", one MiB at a time, and counts the writes that succeed.
func (s thinSite) writeNewData(firstMiB, endMiB int) (written int, output string) {
	args := []string{"-f", "raw", s.urlOf("new")}
	for at := firstMiB; at < endMiB; at++ {
		args = append(args, "-c", fmt.Sprintf("write -P 3 %dM 1M", at))
	}

	// qemu-io buffers stdout. If stderr shared the pipe, a message there could split a line that is counted.
	var results, notices strings.Builder
	cmd := exec.CommandContext(s.t.Context(), "qemu-io", args...)
	cmd.Stdout, cmd.Stderr = &results, &notices
	_ = cmd.Run() // Some callers expect writes to fail.

	return strings.Count(results.String(), "wrote 1048576/"), results.String() + notices.String()
}

func (s thinSite) countSnapshots() int {
	list, err := s.api.Snapshots(s.t.Context(), "old", api.Page{})
	testsite.Must(s.t, err)

	return len(list)
}

func (s thinSite) awaitPools(what string, holds func(api.Pool) bool) {
	s.t.Helper()

	s.awaitStatus(what, func(status api.Status) bool {
		return !slices.ContainsFunc(status.Nodes, func(n api.Node) bool {
			return len(n.Pools) == 0 || !holds(n.Pools[0])
		})
	})
}

// awaitSoundLayers waits until the thin pool and the array are both known, and neither has a warning.
func (s thinSite) awaitSoundLayers() {
	s.t.Helper()

	s.awaitPools("both layers", func(p api.Pool) bool { return len(p.AllLayers()) == 2 })
	s.awaitStatus("no warning of a layer", func(status api.Status) bool {
		return !slices.ContainsFunc(status.Alerts, func(a api.Alert) bool { return strings.HasPrefix(a.Kind, "layer") })
	})
}

// awaitCause waits until a kind of warning is the root cause of a problem, and returns the advised command.
func (s thinSite) awaitCause(kind string) (command string) {
	s.t.Helper()

	s.awaitStatus("the problem "+kind, func(status api.Status) bool {
		for _, problem := range status.Problems {
			if problem.Cause.Kind == kind {
				command = problem.Command
			}
		}

		return command != ""
	})

	return command
}
