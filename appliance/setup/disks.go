package setup

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/blockdev"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// State says whether a place can be a pool.
type State string

const (
	// Free means that the place is blank: an empty directory, or a disk with zeros at both ends.
	Free State = "free"
	// Data means that the place has data, and can be a pool once that is given up.
	Data State = "data"
	// Used means that this machine uses the place now, or that it cannot be a pool.
	Used State = "used"
)

// Place is a disk, or a directory that the configuration names.
type Place struct {
	Path   string `json:"path"` // the path, which stays the same when other disks come and go
	Name   string `json:"name"` // the kernel's name; users type it to confirm that the data is erased
	Model  string `json:"model,omitempty"`
	Serial string `json:"serial,omitempty"`
	Size   int64  `json:"size"` // bytes
	State  State  `json:"state"`
	Holds  string `json:"holds,omitempty"` // what is on the place, or what uses it
	// Cluster is the cluster that has this place as a pool; empty: none. If the machine joins that cluster, the pool
	// and its replicas stay.
	Cluster string `json:"cluster,omitempty"`
	Chosen  bool   `json:"chosen"` // the configuration file names it
}

// notDisks are the first letters of the names of block devices that are not disks, or that are made of other devices.
var notDisks = []string{"loop", "ram", "zram", "dm-", "md", "sr", "fd", "nbd", "rbd", "drbd", "zd", "mtd"}

// places lists this machine's disks, the other places that the configuration names as pools, and the devices that an
// earlier set-up has made. It writes nothing. root is "/", except in tests.
func places(cfg config.Config, root string, made ...string) ([]Place, error) {
	names, err := os.ReadDir(filepath.Join(root, "sys/block"))
	if err != nil && !errors.Is(err, os.ErrNotExist) { // a container may not show its disks
		return nil, fmt.Errorf("listing the disks: %w", err)
	}
	stays, mounts := lasting(root), mounted(root)
	all := []Place{}
	for _, n := range names {
		if slices.ContainsFunc(notDisks, func(s string) bool { return strings.HasPrefix(n.Name(), s) }) {
			continue
		}
		d := disk{root: root, name: n.Name()}
		p := Place{Name: d.name, Path: cmp.Or(stays[d.name], "/dev/"+d.name), Model: d.model(), Serial: d.serial()}
		sectors, _ := strconv.ParseInt(d.say("size"), 10, 64)
		if p.Size = sectors * 512; p.Size == 0 || d.say("ro") == "1" || d.say("hidden") == "1" {
			continue
		}
		p.judge(filepath.Join(root, p.Path), d.uses(mounts), d.holds())
		all = append(all, p)
	}
	for _, path := range cfg.Pools {
		real, _ := filepath.EvalSymlinks(path)
		if i := slices.IndexFunc(all, func(p Place) bool {
			return p.Path == path || real == "/dev/"+p.Name
		}); i >= 0 {
			all[i].Chosen = true
			continue
		}
		p := Place{Path: path, Name: filepath.Base(path), Chosen: true}
		p.judge(path, takenBy(blockdev.Under(root, path)), "")
		all = append(all, p)
	}
	for _, path := range made {
		if !slices.Contains(cfg.Pools, path) {
			p := Place{Path: path, Name: filepath.Base(path)}
			p.judge(filepath.Join(root, path), takenBy(blockdev.Under(root, path)), "")
			all = append(all, p)
		}
	}
	return all, nil
}

// judge finds out whether a place can be a pool, and what it has. uses says what on this machine uses it, and holds
// what udev has found on it. Both may be empty; then the data at path decides.
func (p *Place) judge(path, uses, holds string) {
	if uses != "" {
		p.State, p.Holds = Used, uses
		return
	}
	f, err := replica.Inspect(path)
	p.Size = max(p.Size, f.Size)
	if err == nil && !f.Cluster.IsZero() {
		p.Cluster = f.Cluster.String()
	}
	switch {
	case errors.Is(err, os.ErrNotExist) && !strings.HasPrefix(p.Path, "/dev/"):
		p.State, p.Holds = Free, "a directory that is made"
	case errors.Is(err, os.ErrNotExist):
		p.State, p.Holds = Used, "it is not there"
	case errors.Is(err, replica.ErrInUse):
		p.State, p.Holds = Used, cmp.Or(holds, "something uses it")
	case f.Device && !f.Cluster.IsZero():
		p.State, p.Holds = Data, "a pool of cluster "+f.Cluster.String()
	case err == nil && f.Cluster.IsZero() && holds == "":
		p.State = Free
	case f.Device && (err == nil || errors.Is(err, replica.ErrNotEmpty) || errors.Is(err, replica.ErrDamaged)):
		p.State, p.Holds = Data, cmp.Or(holds, "data of an unknown kind")
	case err == nil:
		p.State, p.Holds = Used, "a pool of cluster "+f.Cluster.String()
	default:
		p.State, p.Holds = Used, err.Error()
	}
}

// clusterOf returns the cluster whose pool is at a path. It is empty if there is no pool, or a damaged one.
func clusterOf(path string) string {
	f, err := replica.Inspect(path)
	if err != nil || f.Cluster.IsZero() {
		return ""
	}
	return f.Cluster.String()
}

// disk is a block device that /sys lists.
type disk struct{ root, name string }

// say returns what a file in the disk's directory in /sys says. It is empty if there is no such file.
func (d disk) say(file string) string {
	b, _ := os.ReadFile(filepath.Join(d.root, "sys/block", d.name, file))
	return strings.TrimSpace(string(b))
}

func (d disk) model() string {
	vendor := d.say("device/vendor")
	if vendor == "ATA" || strings.HasPrefix(vendor, "0x") { // this is a protocol or a number, and not a vendor
		vendor = ""
	}
	return strings.TrimSpace(vendor + " " + d.say("device/model"))
}

func (d disk) serial() string {
	return cmp.Or(d.say("device/serial"), d.say("serial"), d.udev("")["ID_SERIAL_SHORT"])
}

// parts returns the names of the disk's partitions.
func (d disk) parts() (all []string) {
	files, _ := filepath.Glob(filepath.Join(d.root, "sys/block", d.name, "*/partition"))
	for _, f := range files {
		all = append(all, filepath.Base(filepath.Dir(f)))
	}
	return all
}

// uses says what on this machine uses the disk: a mounted file system, LVM or RAID. A disk that is reached over a
// network counts as used, because other machines may use it.
func (d disk) uses(mounts map[string][]string) string {
	device := blockdev.Named(d.root, d.name)
	if taken := takenBy(device); taken != "" {
		return taken
	}
	if device.Remote() {
		return "it comes by the network, and other machines may use it"
	}
	var at, in []string
	for _, part := range append([]string{""}, d.parts()...) {
		at = append(at, mounts[d.say(filepath.Join(part, "dev"))]...)
		held, _ := os.ReadDir(filepath.Join(d.root, "sys/block", d.name, part, "holders"))
		for _, h := range held {
			in = append(in, h.Name())
		}
	}
	switch {
	case len(at) > 0:
		return "mounted at " + strings.Join(at, ", ")
	case len(in) > 0:
		return "a part of " + strings.Join(in, ", ")
	}
	return ""
}

// takenBy says why a device belongs to pmsApp's own storage, or to a guest. It is empty if it does not.
func takenBy(d blockdev.Device) string {
	if len(d.LUNs()) > 0 {
		return "it is a LUN of pmsApp, or lies on one"
	}
	if guest := d.Guest(); guest != "" {
		return "guest " + guest + " has it"
	}
	return ""
}

// holds says which file systems udev has found on the disk.
func (d disk) holds() string {
	kind := func(u map[string]string) string {
		s := u["ID_FS_TYPE"]
		if label := u["ID_FS_LABEL"]; s != "" && label != "" {
			s += " " + strconv.Quote(label)
		}
		return s
	}
	parts := d.parts()
	if len(parts) == 0 {
		return kind(d.udev(""))
	}
	var found []string
	for _, p := range parts {
		found = append(found, cmp.Or(kind(d.udev(p)), "unknown"))
	}
	if len(parts) == 1 {
		return "a partition: " + found[0]
	}
	return fmt.Sprintf("%d partitions: %s", len(parts), strings.Join(found, ", "))
}

// udev returns what the database of udev knows of the disk or, if part is not empty, of that partition.
func (d disk) udev(part string) map[string]string {
	b, _ := os.ReadFile(filepath.Join(d.root, "run/udev/data/b"+d.say(filepath.Join(part, "dev"))))
	found := map[string]string{}
	for line := range strings.Lines(string(b)) {
		if property, ok := strings.CutPrefix(strings.TrimSpace(line), "E:"); ok {
			key, value, _ := strings.Cut(property, "=")
			found[key] = value
		}
	}
	return found
}

// lasting returns, for each disk, a path that stays the same when other disks come and go. If possible it contains
// the model and the serial number, which people can compare with the label on the disk.
func lasting(root string) map[string]string {
	best := map[string]string{}
	for _, dir := range []string{"dev/disk/by-id", "dev/disk/by-path"} {
		links, _ := os.ReadDir(filepath.Join(root, dir))
		found := map[string]string{}
		for _, l := range links {
			to, err := os.Readlink(filepath.Join(root, dir, l.Name()))
			name, path := filepath.Base(to), "/"+filepath.Join(dir, l.Name())
			if strings.HasPrefix(l.Name(), "lvm-") || strings.HasPrefix(l.Name(), "dm-") || err != nil {
				continue // this name depends on what is on the disk
			}
			if had := found[name]; had == "" || rank(l.Name()) < rank(filepath.Base(had)) {
				found[name] = path
			}
		}
		for _, name := range slices.Collect(maps.Keys(found)) {
			best[name] = cmp.Or(best[name], found[name])
		}
	}
	return best
}

// rank orders the names of one disk. Names that are only a number, which tells people nothing, come last.
func rank(name string) int {
	for i, s := range []string{"wwn-", "nvme-eui.", "nvme-nvme.", "scsi-3"} {
		if strings.HasPrefix(name, s) {
			return i + 1
		}
	}
	return 0
}

// mounted returns the mount points of each device, by the device's number, as in "8:1".
func mounted(root string) map[string][]string {
	all := map[string][]string{}
	f, err := os.Open(filepath.Join(root, "proc/self/mountinfo"))
	if err != nil {
		return all
	}
	defer f.Close()
	for s := bufio.NewScanner(f); s.Scan(); { // proc(5): ID PARENT MAJOR:MINOR ROOT MOUNTPOINT ...
		if c := strings.Fields(s.Text()); len(c) > 4 && !slices.Contains(all[c[2]], c[4]) {
			all[c[2]] = append(all[c[2]], c[4])
		}
	}
	return all
}
