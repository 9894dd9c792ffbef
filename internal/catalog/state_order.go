package catalog

import (
	"slices"
	"strings"
	"sync"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// volumeKey stands for a volume while the volumes are sorted, because moving the volumes themselves costs far more.
type volumeKey struct {
	name string
	id   ids.Volume
}

// VolumeOrder keeps the sorted volumes of a published state. It is no part of the state's content.
type VolumeOrder struct{ keysOf *func(*State) []volumeKey }

// Equal is always true, so that the order makes no two states differ.
func (VolumeOrder) Equal(VolumeOrder) bool { return true }

// Publish declares that the state's volumes change no more, so that it sorts them only once. Call it before another
// goroutine can see the state.
func (s *State) Publish() {
	sorted := sync.OnceValue(s.sortVolumes)

	s.Order.keysOf = new(func(asker *State) []volumeKey {
		if asker != s { // A copy has this function too, but may have other volumes.
			return asker.sortVolumes()
		}

		return sorted()
	})
}

// volumeKeys returns the volumes in the order of their names. The caller must not change the result.
func (s *State) volumeKeys() []volumeKey {
	if s.Order.keysOf == nil {
		return s.sortVolumes()
	}

	return (*s.Order.keysOf)(s)
}

func (s *State) sortVolumes() []volumeKey {
	keys := make([]volumeKey, 0, len(s.Volumes))
	for id, v := range s.Volumes {
		keys = append(keys, volumeKey{v.Name, id})
	}

	slices.SortFunc(keys, func(a, b volumeKey) int { return strings.Compare(a.name, b.name) })

	return keys
}
