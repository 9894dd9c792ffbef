package volumes

import (
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// Sizes of volumes, in bytes.
const (
	minVolume   = catalog.MinVolumeSize // without padding
	maxVolume   = 64 << 40
	smallRegion = 1 << 20
	largeRegion = 4 << 20
	hotRegions  = 32 << 10 // how many regions of a volume may be active at a time (mirror.Tunables)
)

// regionSizeFor returns the size of a new volume's regions. It picks the smallest size at which all regions of the
// volume can be active (marked in the write-intent bitmap) at the same time. A random write then finds its region
// already marked, and waits for only one flush. Larger regions would mean more data to reconcile after a failover.
func regionSizeFor(size int64) int64 {
	r := int64(smallRegion)
	for r < largeRegion && size > hotRegions*r {
		r *= 2
	}
	return r
}

// mayHaveSize returns an error if the volume v cannot have the size n, as hosts see it. Every error is api.ErrInvalid,
// because the Proxmox plugin reacts to that error by asking for a rounded size.
func mayHaveSize(v catalog.Volume, n int64) error {
	what, least, step := "volume", int64(v.Logical), int64(v.Logical)
	if v.Share {
		what, least, step = "share", minVolume, catalog.SizeStep
	}
	if n < least || n > maxVolume || n%step != 0 {
		return api.Errorf(api.ErrInvalid.In("size"), "", "size: a %s has %s to %s, in steps of %s, and not %s", what,
			humanize.ExactSize(least), humanize.ExactSize(maxVolume), humanize.ExactSize(step), humanize.ExactSize(n))
	}
	return nil
}
