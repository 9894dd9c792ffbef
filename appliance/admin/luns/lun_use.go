package luns

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// UnusedLUNsMethod asks a node for the mapped LUNs that their hosts have not used there.
const UnusedLUNsMethod cluster.Method[struct{}, []targets.UnusedLUN] = "unused-luns"

// MappedLUN is a volume that is mapped to a host.
type MappedLUN struct {
	Host   string
	Volume ids.Volume
}

func (b *Backend) ownUnusedLUNs() []targets.UnusedLUN { return b.Targets.UnusedLUNs() }

// NeverUsed returns the mapped LUNs that their hosts are known never to have used. Only all storage nodes together know
// that.
func (b *Backend) NeverUsed(ctx context.Context, st *catalog.State) map[MappedLUN]bool {
	reported, failed := calls.CallStorageNodes(ctx, b.Cluster, time.Second, UnusedLUNsMethod)
	if len(failed) > 0 {
		return nil
	}

	return neverUsed(st, append(slices.Collect(maps.Values(reported)), b.ownUnusedLUNs()))
}

// neverUsed merges the reports of all storage nodes. A host has logged in for some volume, so the LUNs with which it
// has done most always count as used.
func neverUsed(st *catalog.State, reports [][]targets.UnusedLUN) map[MappedLUN]bool {
	uses, witnesses := map[MappedLUN]targets.LUNUse{}, map[MappedLUN]int{}

	for _, l := range slices.Concat(reports...) {
		key := MappedLUN{l.Host, l.Volume}
		uses[key] = max(uses[key], l.Use)
		witnesses[key]++
	}

	most := map[string]targets.LUNUse{}

	for volume, mappings := range st.Maps {
		for _, m := range mappings {
			key := MappedLUN{m.Host, volume}
			if witnesses[key] < len(reports) {
				uses[key] = targets.Used
			}

			most[m.Host] = max(most[m.Host], uses[key])
		}
	}

	unused := map[MappedLUN]bool{}
	for key, use := range uses {
		unused[key] = use < most[key.Host]
	}

	return unused
}
