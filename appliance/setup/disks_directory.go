package setup

import (
	"errors"
	"os"
	"path/filepath"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/setup/lvm"
	"github.com/pmsapp/pmsapp/internal/poolspace"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// proposeDirectory returns the space for a pool in a new directory. It returns nil if the machine has a better place,
// or if that directory could not be a pool.
func proposeDirectory(m Machine, root string) *lvm.Space {
	const gib, path = 1 << 30, config.PoolOnSystemDisk

	isUsable := func(p Place) bool { return p.State == Free || p.Cluster != "" }
	if m.Container || slices.ContainsFunc(m.Places, isUsable) {
		return nil
	}

	place, err := replica.Inspect(filepath.Join(root, path))
	if errors.Is(err, os.ErrNotExist) {
		place, err = replica.InspectNewDirectory(filepath.Join(root, filepath.Dir(path)))
	}

	free := (place.Free - poolspace.DefaultReserve(place.Size, place.Free)) / gib
	if err != nil || !place.Pool.IsZero() || place.Device || place.IsInMemory || free < 2 {
		return nil
	}

	return &lvm.Space{Path: path, Name: path, Kind: "directory", Free: free * gib, Suggested: free * gib}
}
