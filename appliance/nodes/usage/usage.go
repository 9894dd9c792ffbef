// Package usage measures how busy the processors, the memory and the network of this machine are.
package usage

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/procfs"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/await"
)

// interval is the time between the two readings of the kernel's counters.
const interval = 500 * time.Millisecond

// reading has the kernel's counters at one moment.
type reading struct {
	at      time.Time
	stat    procfs.Stat
	memory  procfs.Meminfo
	network procfs.NetDev
	daemon  procfs.ProcStat
}

// Measure watches the machine for half a second. The directory root contains proc and sys.
func Measure(ctx context.Context, root string) (api.NodeUsage, error) {
	before, err := read(root)
	if err != nil {
		return api.NodeUsage{}, fmt.Errorf("reading the kernel's counters: %w", err)
	}

	if !await.Sleep(ctx, interval) {
		return api.NodeUsage{}, ctx.Err()
	}

	after, err := read(root)
	if err != nil {
		return api.NodeUsage{}, fmt.Errorf("reading the kernel's counters: %w", err)
	}

	return between(before, after, root), nil
}

func read(root string) (reading, error) {
	proc, err := procfs.NewFS(filepath.Join(root, "proc"))
	if err != nil {
		return reading{}, err
	}

	self, err := proc.Self()
	if err != nil {
		return reading{}, err
	}

	stat, statErr := proc.Stat()
	memory, memoryErr := proc.Meminfo()
	network, networkErr := proc.NetDev()
	daemon, daemonErr := self.Stat()

	return reading{time.Now(), stat, memory, network, daemon}, errors.Join(statErr, memoryErr, networkErr, daemonErr)
}

func between(before, after reading, root string) api.NodeUsage {
	usage := api.NodeUsage{
		Processors:    len(after.stat.CPU),
		DaemonMemory:  int64(after.daemon.RSS) * int64(os.Getpagesize()),
		UptimeSeconds: after.at.Unix() - int64(after.stat.BootTime),
		Interfaces:    interfaces(before, after, root),
	}

	if m := after.memory; m.MemTotalBytes != nil && m.MemAvailableBytes != nil {
		usage.Memory = int64(*m.MemTotalBytes)
		usage.MemoryAvailable = int64(*m.MemAvailableBytes)
	}

	first, last := before.stat.CPUTotal, after.stat.CPUTotal
	busy := max(0, busySeconds(last)-busySeconds(first))
	stolen := max(0, last.Steal-first.Steal)
	idle := max(0, last.Idle+last.Iowait-first.Idle-first.Iowait)
	if total := busy + stolen + idle; total > 0 {
		usage.BusyPercent = 100 * busy / total
		usage.StolenPercent = 100 * stolen / total
	}

	return usage
}

// busySeconds does not add the time of guests, because the kernel counts it as user time, too.
func busySeconds(c procfs.CPUStat) float64 { return c.User + c.Nice + c.System + c.IRQ + c.SoftIRQ }

// interfaces prefers network cards, because a hypervisor has several virtual interfaces for each guest.
func interfaces(before, after reading, root string) []api.InterfaceUsage {
	rate := func(first, last uint64) int64 {
		return int64(float64(last-min(first, last)) / after.at.Sub(before.at).Seconds())
	}

	var cards []api.InterfaceUsage
	all := []api.InterfaceUsage{}
	for _, name := range slices.Sorted(maps.Keys(after.network)) {
		first, existed := before.network[name]
		if !existed || name == "lo" {
			continue
		}

		last := after.network[name]
		dir := filepath.Join(root, "sys/class/net", name)
		usage := api.InterfaceUsage{Name: name, Up: attribute(dir, "carrier") == 1,
			Speed: attribute(dir, "speed"), MTU: attribute(dir, "mtu"), Errors: int64(last.RxErrors + last.TxErrors),
			Received: rate(first.RxBytes, last.RxBytes), Sent: rate(first.TxBytes, last.TxBytes)}

		all = append(all, usage)
		if _, err := os.Stat(filepath.Join(dir, "device")); err == nil {
			cards = append(cards, usage)
		}
	}

	if len(cards) > 0 {
		return cards
	}

	return all
}

// attribute reads a number of sysfs. It returns 0 if the driver does not know the number, as without a link.
func attribute(dir, name string) int64 {
	text, _ := os.ReadFile(filepath.Join(dir, name))
	number, _ := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)

	return max(0, number)
}
