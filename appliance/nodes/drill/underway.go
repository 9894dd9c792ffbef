package drill

import (
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// IsUnderWay reports whether a drill is going on. It is recognized by its canaries. A drill that was killed leaves them
// behind until the next one begins.
func IsUnderWay(volumes []api.Volume) bool {
	return slices.ContainsFunc(volumes, func(v api.Volume) bool {
		_, is := madeAt(v)
		return is
	})
}
