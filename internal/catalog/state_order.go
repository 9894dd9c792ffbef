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

// volumeOrder has the sorted volumes of one state.
type volumeOrder struct {
	of   *State // A copy of that state has the same volumeOrder, but may get other volumes.
	keys func() []volumeKey
}

// Publish declares that the state's volumes change no more, so that it sorts them only once. Call it before another
// goroutine can see the state.
func (s *State) Publish() {
	if !s.isPublished() {
		s.order = &volumeOrder{of: s, keys: sync.OnceValue(s.sortVolumes)}
	}
}

func (s *State) isPublished() bool { return s.order != nil && s.order.of == s }

// volumeKeys returns the volumes in the order of their names. The caller must not change the result.
func (s *State) volumeKeys() []volumeKey {
	if s.isPublished() {
		return s.order.keys()
	}

	return s.sortVolumes()
}

func (s *State) sortVolumes() []volumeKey {
	keys := make([]volumeKey, 0, len(s.Volumes))
	for id, v := range s.Volumes {
		keys = append(keys, volumeKey{v.Name, id})
	}

	slices.SortFunc(keys, func(a, b volumeKey) int { return strings.Compare(a.name, b.name) })

	return keys
}
