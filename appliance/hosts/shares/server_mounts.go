package shares

import (
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/nfs"
)

// MountsInUse returns which clients call this node for which shares.
func (s *Server) MountsInUse() []nfs.MountUse {
	if d := s.frontEnd.Load(); d.nfs != nil {
		return d.nfs.MountsInUse()
	}

	return nil
}

// PortRefusals returns which clients this node has lately refused for their source port.
func (s *Server) PortRefusals() []nfs.PortRefusal {
	if d := s.frontEnd.Load(); d.nfs != nil {
		return d.nfs.PortRefusals()
	}

	return nil
}

// Busiest returns the n clients and files that have lately caused the most load on a share.
func (s *Server) Busiest(share ids.Volume, n int) nfs.ShareLoad {
	if d := s.frontEnd.Load(); d.nfs != nil {
		return d.nfs.Busiest(share, n)
	}

	return nfs.ShareLoad{}
}
