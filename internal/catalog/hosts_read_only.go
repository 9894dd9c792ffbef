package catalog

import (
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// SetMapReadOnly says whether a host may write to a volume that is mapped to it. Unlike a new mapping, it keeps the
// volume's reservations. To forbid writes, it is a part of RevokeAccess.
type SetMapReadOnly struct {
	Epoch    uint64     `json:"Epoch"`
	Volume   ids.Volume `json:"Volume"`
	Host     string     `json:"Host"`
	ReadOnly bool       `json:"ReadOnly"`
}

func (b SetMapReadOnly) apply(s *State, _ Command) (Result, error) {
	if err := s.mayExport(b.Epoch, b.Volume); err != nil {
		return Result{}, err
	}

	all := slices.Clone(s.Maps[b.Volume])
	i := slices.IndexFunc(all, func(m Mapping) bool { return m.Host == b.Host })
	if i < 0 {
		return Result{}, fmt.Errorf("%s is not mapped to %.80s: %w", s.Volumes[b.Volume].Name, b.Host, ErrNoHost)
	}

	all[i].ReadOnly = b.ReadOnly
	s.setMaps(b.Volume, all)

	return Result{}, nil
}
