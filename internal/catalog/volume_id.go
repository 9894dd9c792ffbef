package catalog

import "github.com/pmsapp/pmsapp/internal/ids"

// NewVolumeID returns the id of the volume that a request creates. The seed has at least 16 bytes and is derived from
// the request, so that a repeated request finds its volume, also if the upgrade was finished in between.
func (s *State) NewVolumeID(seed []byte) ids.Volume {
	id := ids.Volume(seed)
	if _, made := s.Volumes[id]; made || s.Upgraded < ExtendedNAASince {
		return id
	}
	return id.WithExtendedNAA()
}
