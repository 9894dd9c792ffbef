package shares

import "github.com/pmsapp/pmsapp/nfs"

// MountsInUse returns which clients call this node for which shares.
func (s *Server) MountsInUse() []nfs.MountUse {
	if d := s.frontEnd.Load(); d.nfs != nil {
		return d.nfs.MountsInUse()
	}

	return nil
}
