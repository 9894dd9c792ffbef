package setup

import (
	"os"
	"path/filepath"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/setup/lvm"
	"github.com/pmsapp/pmsapp/internal/poolspace"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// proposedDirectory is where a machine without a free disk gets its pool.
const proposedDirectory = "/srv/pmsapp"

// proposeDirectory returns the space for a pool in a new directory, or nil if the machine has a better place. The
// suggested size leaves a quarter of that space to the machine's other files.
func proposeDirectory(m Machine, root string) *lvm.Space {
	const gib = 1 << 30

	isUsable := func(p Place) bool { return p.State == Free || p.Cluster != "" }
	if m.Container || slices.ContainsFunc(m.Places, isUsable) {
		return nil
	}

	if entries, _ := os.ReadDir(filepath.Join(root, proposedDirectory)); len(entries) > 0 {
		return nil
	}

	above, _ := replica.Inspect(filepath.Join(root, filepath.Dir(proposedDirectory))) // It need not be empty.
	free := (above.Free - poolspace.DefaultReserve(above.Size, above.Free)) / gib
	if above.IsInMemory || free < 2 {
		return nil
	}

	return &lvm.Space{Path: proposedDirectory, Name: proposedDirectory, Kind: "directory", Free: free * gib,
		Suggested: free * 3 / 4 * gib}
}
