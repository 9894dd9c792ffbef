package catalog

import (
	"fmt"
	"hash/crc32"
	"maps"
	"net/netip"
	"slices"

	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// MaxRules is the largest number of rules in a share's export.
const MaxRules = 256

// Squash tells which users of a client are treated as the anonymous user.
type Squash string

// Values of Squash.
const (
	SquashNone Squash = "none"
	SquashRoot Squash = "root"
	SquashAll  Squash = "all"
)

// ShareExport tells which clients may use a share. If several rules contain a client's address, the most specific one
// counts.
type ShareExport struct {
	Volume ids.Volume  `json:"Volume"`
	Rules  []ShareRule `json:"Rules"`
}

// ShareRule tells what the clients at some addresses may do.
type ShareRule struct {
	Clients  netip.Prefix `json:"Clients"` // the addresses; the host bits must be zero
	ReadOnly bool         `json:"ReadOnly,omitempty"`
	Squash   Squash       `json:"Squash"`
	AnonUID  uint32       `json:"AnonUID"`
	AnonGID  uint32       `json:"AnonGID"`
	// The fields below need the catalog version ruleSince.
	Secure bool `json:"Secure,omitempty"` // only calls from ports below 1024 are accepted
	// ManageGIDs makes the node look up a user's groups itself, if the user is in more groups than an NFS call can
	// list.
	ManageGIDs bool `json:"ManageGIDs,omitempty"`
}

// MinVersion returns the first catalog version that supports all fields that the rule uses.
func (r ShareRule) MinVersion() int {
	if r.Secure || r.ManageGIDs {
		return ruleSince
	}
	return firstVersion
}

type (
	// ExportShare exports a share, or changes its export, and UnexportShare ends it. Only the leader that serves the
	// volume can do so (invariant 17).
	ExportShare struct {
		Epoch  uint64      `json:"Epoch"`
		Export ShareExport `json:"Export"`
	}
	UnexportShare struct {
		Epoch  uint64     `json:"Epoch"`
		Volume ids.Volume `json:"Volume"`
	}
	// ChangeTree applies Ops (an encoded filetree.Batch) to the file tree of a share. Only the leader that serves the
	// volume can do so, and the version of the in-sync set must be current (invariants 2 and 17).
	ChangeTree struct {
		Epoch   uint64     `json:"Epoch"`
		Volume  ids.Volume `json:"Volume"`
		Version uint64     `json:"Version"`
		Ops     []byte     `json:"Ops"`
	}
)

func (b ExportShare) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.exportShare(b)
}

func (b UnexportShare) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.unexportShare(b)
}

func (b ChangeTree) apply(s *State, _ Command) (Result, error) {
	return s.changeTree(b)
}

// newTree creates the file tree of a new share. The generation numbers of its files depend on the lineage of the
// volume.
func (s *State) newTree(c Command, v Volume) {
	now := int64(0)
	if t := c.Time.UnixNano(); t > 0 && c.Time.Year() < 2100 {
		now = t
	}
	s.setTree(v.ID, filetree.New(v.Size, crc32.Checksum(v.Lineage[:], castagnoli())|1, now))
}

func (s *State) setTree(v ids.Volume, t *filetree.Tree) {
	s.Trees = maps.Clone(s.Trees)
	if s.Trees == nil {
		s.Trees = map[ids.Volume]*filetree.Tree{}
	}
	s.Trees[v] = t
}

func (s *State) changeTree(b ChangeTree) (Result, error) {
	v, err := s.volumeForChange(b.Epoch, b.Volume, b.Version)
	if err != nil {
		return Result{}, err
	}
	t := s.Trees[v.ID]
	switch {
	case t == nil:
		return Result{}, fmt.Errorf("%s: %w", v.Name, ErrNoShare)
	case v.LastServed != b.Epoch:
		return Result{}, fmt.Errorf("%s: %w", v.Name, ErrNotServed)
	case v.Rollback != nil: // The tree is that of the snapshot already.
		return Result{}, fmt.Errorf("%s is being rolled back to a snapshot: %w", v.Name, ErrInUse)
	}
	batch, err := filetree.DecodeBatch(b.Ops)
	if err != nil {
		return Result{}, fmt.Errorf("%w: %w", ErrUnreadable, err)
	}
	for _, o := range batch.Ops {
		switch {
		case o.Kind == filetree.Resize && o.Size > v.Size:
			return Result{}, invalid("%s: a tree of %d bytes on a volume of %d", v.Name, o.Size, v.Size)
		case o.Kind == filetree.PunchHoles:
			if err := s.MayWrite(PunchHolesSince); err != nil {
				return Result{}, fmt.Errorf("a hole in a file: %w", err)
			}
		case o.Kind == filetree.ExpireReplies:
			if err := s.MayWrite(ReplyExpirySince); err != nil {
				return Result{}, fmt.Errorf("the expiry of replies: %w", err)
			}
		case o.Kind == filetree.Accept:
			if err := s.MayWrite(UncertainFilesSince); err != nil {
				return Result{}, fmt.Errorf("accepting a file: %w", err)
			}
		case len(o.Name2) > filetree.OldTarget:
			if err := s.MayWrite(LongLinksSince); err != nil {
				return Result{}, fmt.Errorf("a symbolic link of %d bytes: %w", len(o.Name2), err)
			}
		}
	}

	batch.LimitsSubdirs = s.Upgraded < ManySubdirsSince
	next, results := t.Apply(batch, filetree.MaxMeta-s.TreeMeta())
	s.setTree(v.ID, next)
	return Result{Tree: results}, nil
}

func (s *State) exportShare(b ExportShare) error {
	e := b.Export
	if err := s.mayOffer(b.Epoch, e.Volume); err != nil {
		return err
	}
	switch {
	case s.Trees[e.Volume] == nil:
		return fmt.Errorf("%s: %w", s.Volumes[e.Volume].Name, ErrNoShare)
	case len(e.Rules) == 0 || len(e.Rules) > MaxRules:
		return invalid("a share has 1 to %d rules, not %d", MaxRules, len(e.Rules))
	}
	for i, r := range e.Rules {
		switch {
		case !r.Clients.IsValid() || r.Clients != r.Clients.Masked() || r.Clients.Addr().Is4In6() ||
			r.Clients.Addr().Zone() != "":
			return invalid("%s is no address or network of clients", r.Clients)
		case r.Squash != SquashNone && r.Squash != SquashRoot && r.Squash != SquashAll:
			return invalid("squash cannot be %.20q", string(r.Squash))
		case slices.ContainsFunc(e.Rules[:i], func(o ShareRule) bool { return o.Clients == r.Clients }):
			return invalid("there are two rules for %s", r.Clients)
		}
	}
	s.Shares = maps.Clone(s.Shares)
	if s.Shares == nil {
		s.Shares = map[ids.Volume]ShareExport{}
	}
	s.Shares[e.Volume] = e
	return nil
}

func (s *State) unexportShare(b UnexportShare) error {
	if err := s.mayUnexport(b.Epoch, b.Volume); err != nil {
		return err
	}
	s.Shares = maps.Clone(s.Shares)
	delete(s.Shares, b.Volume)
	return nil
}
