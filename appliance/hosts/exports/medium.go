package exports

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// isSolidState reports whether hosts are to take a volume for a disk that does not rotate. A volume's class decides
// even while its replicas move, because hosts read the answer only once. Without one, all pools have to be SSDs.
func isSolidState(s *catalog.State, v catalog.Volume) bool {
	if v.Class != "" {
		return v.Class == catalog.SSD
	}

	mayRotate := func(p catalog.Place) bool { return s.ClassOf(p.Pool) != catalog.SSD }

	return len(v.Replicas) > 0 && !slices.ContainsFunc(v.Replicas, mayRotate)
}
