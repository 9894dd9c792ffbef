package catalog

import (
	"fmt"

	"github.com/pmsapp/pmsapp/internal/ids"
)

type (
	// RevokeAccess wraps a command that revokes the access of hosts to a volume, or makes their I/O wait. The proposer
	// has drained the I/O of these hosts on the volume's serving node, and blocks them there. A new serving node would
	// let them in again, so the command is refused if a node has begun to serve the volume since (invariant 17).
	// Exactly one of the pointers is set.
	RevokeAccess struct {
		Serving       uint64          `json:"Serving"` // the volume's Servings when the I/O of the hosts was ended
		SetExport     *SetExport      `json:"SetExport,omitempty"`
		RemoveExport  *RemoveExport   `json:"RemoveExport,omitempty"`
		UnmapLUN      *UnmapLUN       `json:"UnmapLUN,omitempty"`
		SetReadOnly   *SetMapReadOnly `json:"SetReadOnly,omitempty"`
		BeginRollback *BeginRollback  `json:"GoBack,omitempty"`
	}
	// SetPaths says by which portals a host reaches its LUNs: one of the values of Host.Paths.
	SetPaths struct {
		Host  string `json:"Host"`
		Paths string `json:"Paths"`
	}
)

func (b RevokeAccess) apply(s *State, c Command) (Result, error) {
	body, id, n := b.change()
	if n != 1 {
		return Result{}, invalid("one change of what hosts may use is needed, and there are %d", n)
	}
	v, ok := s.Volumes[id]
	if !ok {
		return Result{}, ErrNoVolume
	}
	if v.Servings != b.Serving {
		return Result{}, fmt.Errorf("%s: another node has begun to serve it: %w", v.Name, ErrNotServed)
	}
	return s.applyBody(body, c)
}

// Change returns the command that b wraps.
func (b RevokeAccess) Change() Body {
	body, _, _ := b.change()
	return body
}

// change returns the command that b wraps, and that command's volume. The result n is the number of b's pointers that
// are set, which is 1 in a valid command.
func (b RevokeAccess) change() (body Body, id ids.Volume, n int) {
	if x := b.SetExport; x != nil {
		body, id, n = *x, x.Export.Volume, n+1
	}
	if x := b.RemoveExport; x != nil {
		body, id, n = *x, x.Volume, n+1
	}
	if x := b.UnmapLUN; x != nil {
		body, id, n = *x, x.Volume, n+1
	}
	if x := b.SetReadOnly; x != nil {
		body, id, n = *x, x.Volume, n+1
	}
	if x := b.BeginRollback; x != nil {
		body, id, n = *x, x.Volume, n+1
	}
	return body, id, n
}

func (b SetPaths) apply(s *State, _ Command) (Result, error) {
	h, ok := s.Hosts[b.Host]
	if !ok {
		return Result{}, ErrNoHost
	}
	if err := checkPaths(b.Paths); err != nil {
		return Result{}, err
	}
	h.Paths = b.Paths
	s.setHost(h)
	return Result{}, nil
}
