package capacity

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/spaceclaim"
)

// describeClaim returns the clause that names a claim in a refusal. It is empty if nothing is claimed.
func describeClaim(c spaceclaim.Claim) string {
	const mostNames = 3

	if c.Bytes == 0 {
		return ""
	}

	names := slices.Compact(slices.Sorted(slices.Values(c.Volumes)))
	if len(names) > mostNames {
		names = append(names[:mostNames], "and others")
	}

	return fmt.Sprintf("; copies that are under way there need %s (%s)", humanize.FewBytes(c.Bytes),
		strings.Join(names, ", "))
}

// Unclaimed returns how many bytes of a pool are neither claimed nor reserved for hosts. It may be negative.
func (c Cluster) Unclaimed(p Pool) int64 { return c.Claims.Unclaimed(p.ID, p.Free) - p.HostReserve() }

// ResyncClaims returns the claims of the resyncs that can finish without the reserve for hosts.
func (c Cluster) ResyncClaims() spaceclaim.Claims {
	usable := map[ids.Pool]int64{}
	for _, p := range c.Pools {
		usable[p.ID] = p.Free - p.HostReserve()
	}

	return spaceclaim.OfResyncs(spaceclaim.Resyncs(c.State, c.Used), usable)
}
