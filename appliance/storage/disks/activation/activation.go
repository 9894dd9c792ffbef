// Package activation finds out whether the next boot brings back the devices below a pool, and why the last one has
// not. DESIGN.md lists the settings that it knows, and says what counts as proof.
package activation

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/storage/blockdev"
	"github.com/pmsapp/pmsapp/internal/container"
)

// Tag marks the logical volumes of pools. The appliance activates those that have it.
const Tag = "pmsapp"

// Machine gives access to a machine's files and programs. Its methods block if a disk hangs. What they cannot find out
// gives no finding.
type Machine struct {
	Root string // "/", except in tests
	// Run runs a program, and returns its standard output.
	Run func(ctx context.Context, program string, args ...string) ([]byte, error)
	// AskRoot has a process of root call Answer. If it is nil or fails, this process does what it can.
	AskRoot func(context.Context, Query) ([]api.PoolFinding, error)
}

// Query is the part of a question for which LVM and mdadm need root.
type Query struct {
	Devices []string `json:"devices,omitempty"` // the kernel's names of logical volumes and arrays
	Arrange bool     `json:"arrange,omitempty"` // on the appliance, let the boot activate them

	// These describe a device that is missing. The path counts only if there is no identity.
	Missing     blockdev.Identity `json:"missing,omitempty"`
	MissingPath string            `json:"missing_path,omitempty"`
}

// Inspect returns why the next boot will not bring back a directory or a device. It changes nothing.
func (m Machine) Inspect(ctx context.Context, path string) []api.PoolFinding {
	return m.inspect(ctx, path, false)
}

// Arrange is like Inspect, but first corrects the settings that are the appliance's own.
func (m Machine) Arrange(ctx context.Context, path string) []api.PoolFinding {
	return m.inspect(ctx, path, true)
}

func (m Machine) inspect(ctx context.Context, path string, arrange bool) (all []api.PoolFinding) {
	if m.isContainer() {
		return nil
	}

	// The initramfs brings up what the root file system needs, by other rules.
	system := blockdev.Under(m.Root, "/").Layers()
	devices := slices.DeleteFunc(blockdev.Under(m.Root, path).Layers(), func(d blockdev.Device) bool {
		return slices.Contains(system, d)
	})

	query := Query{Arrange: arrange}
	for _, device := range devices {
		if device.IsLVM() || device.ArrayMetadata() != "" {
			query.Devices = append(query.Devices, device.Name())
		}
	}
	if len(query.Devices) > 0 {
		all = m.ask(ctx, query)
	}

	return slices.Concat(all, m.devicesMadeByHand(devices), m.mountsMadeByHand(path), m.zpoolsLeftOut(devices))
}

func (m Machine) ask(ctx context.Context, q Query) []api.PoolFinding {
	if m.AskRoot != nil {
		if all, err := m.AskRoot(ctx, q); err == nil {
			return all
		}
	}

	return m.Answer(ctx, q)
}

// Answer answers a query. No text of it reaches a command or a file: devices go by the names that the kernel lists.
func (m Machine) Answer(ctx context.Context, q Query) []api.PoolFinding {
	if q.Missing != "" || q.MissingPath != "" {
		return m.findInactive(ctx, q)
	}

	devices := slices.DeleteFunc(blockdev.All(m.Root), func(d blockdev.Device) bool {
		return !slices.Contains(q.Devices, d.Name())
	})

	obstacles := m.obstaclesOf(ctx, devices)
	if q.Arrange && m.removeOwn(ctx, obstacles) {
		obstacles = m.obstaclesOf(ctx, devices)
	}

	return findingsOf(obstacles)
}

func (m Machine) obstaclesOf(ctx context.Context, devices []blockdev.Device) []obstacle {
	return append(m.obstaclesOfArrays(devices), m.obstaclesOfVolumes(ctx, devices)...)
}

// isContainer reports whether the files of the machine are not those by which its devices come up.
func (m Machine) isContainer() bool { return container.Inside() || m.has("/run/systemd/container") }

func (m Machine) has(path string) bool {
	_, err := os.Stat(filepath.Join(m.Root, path))

	return err == nil
}

// Stamp returns a text that changes when the answer of Inspect for a path may have changed. It runs no program. LVM
// renews a file in /etc/lvm/backup after each change of a volume group.
func (m Machine) Stamp(path string) string {
	var stamp strings.Builder
	for _, device := range blockdev.Under(m.Root, path).Layers() {
		stamp.WriteString(device.Name() + " ")
	}

	for _, file := range slices.Concat(lvmFiles(), mdadmFiles(), []string{"/etc/lvm/backup", "/etc/lvm/devices",
		blockdev.Fstab, crypttab, crypttabReader, unitDir, zpoolCache, zpoolImports}) {
		if info, err := os.Stat(filepath.Join(m.Root, file)); err == nil {
			fmt.Fprint(&stamp, file, info.ModTime().UnixNano(), info.Size())
		}
	}

	return stamp.String()
}
