package shares

import (
	"net/netip"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
)

// MountsInUse returns which clients call this node for which shares.
func (s *Server) MountsInUse() []nfs.MountUse {
	if d := s.frontEnd.Load(); d.nfs != nil {
		return d.nfs.MountsInUse()
	}

	return nil
}

// ShutOut returns the users, by their clients, who would lose a share by a change of its top folder.
func (s *Server) ShutOut(share ids.Volume, before, after nfs3.Attr) map[netip.Addr][]uint32 {
	if d := s.frontEnd.Load(); d.nfs != nil {
		return d.nfs.ShutOut(share, before, after)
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
