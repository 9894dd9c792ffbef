package setup

import (
	"context"
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/setup/check"
	"github.com/pmsapp/pmsapp/appliance/setup/lvm"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// newDevice is a logical volume, or a volume of ZFS, that the set-up is to make for a pool.
type newDevice struct {
	lvm.Space
	size int64 // bytes
}

// newDevices returns the devices that Plan.Create asks for, and a finding for each one that cannot be created. A device
// must fit into one of the offered free spaces, and must be among the planned pools (the parameter pools).
func newDevices(create map[string]int64, pools []string, offered []lvm.Space) (all []newDevice,
	wrong []check.Finding) {
	for _, path := range slices.Sorted(maps.Keys(create)) {
		i := slices.IndexFunc(offered, func(s lvm.Space) bool { return s.Path == path })
		if i < 0 {
			wrong = append(wrong, errorFinding("pools", "reload the page, and choose from what it offers now",
				"%s cannot be made: it exists already, or there is no space for it on this machine's own disks", path))
			continue
		}
		if err := offered[i].Fits(create[path]); err != nil {
			wrong = append(wrong, errorFinding("pools", "", "%v", err))
		}
		if !slices.Contains(pools, path) {
			wrong = append(wrong, errorFinding("pools", "choose it, or do not have it made",
				"%s is to be made, and not to be a pool", path))
		}
		all = append(all, newDevice{offered[i], create[path]})
	}
	return all, wrong
}

// makeDevices makes the devices that are still missing, erases them and the disks in Plan.Wipe, and joins those in
// Plan.OnePool. It can be called again after an error.
func (r *preparedNode) makeDevices(ctx context.Context, host lvm.Machine) error {
	erase := func(path string) error { return replica.FormatDevice(path, true) }

	for len(r.create) > 0 {
		d := r.create[0]
		if err := host.Make(ctx, d.Space, d.size, erase); err != nil {
			return err
		}
		r.create = r.create[1:]
	}

	for _, path := range r.wipe {
		if err := erase(path); err != nil {
			return err
		}
	}
	r.wipe = nil // A second attempt must not erase the disks that the first one has joined.

	return joinDisks(ctx, host, r.join)
}
