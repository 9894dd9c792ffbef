package catalog

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Limits of the compressed site.json, in bytes: of one, and of all that recovery points need.
const (
	MaxSiteBytes    = 2 << 20
	maxAllSiteBytes = 32 << 20
)

// SiteCut is a cut as the primary has described it. The standby saves it before it copies anything.
type SiteCut struct {
	ID       ids.ID      `json:"ID"`
	Asked    time.Time   `json:"Asked"`             // when the standby asked for it, by the standby's clock
	Demotion ids.ID      `json:"Demotion,omitzero"` // the demotion that it follows
	Site     string      `json:"Site"`              // the key of its site.json in Pairing.Sites
	Volumes  []CutVolume `json:"Volumes"`           // all paired volumes
}

// CutVolume is a volume in a cut.
type CutVolume struct {
	ID      ids.Volume `json:"ID"`
	Name    string     `json:"Name"`
	Share   bool       `json:"Share,omitempty"`
	Logical int        `json:"Logical"`
	Used    int64      `json:"Used,omitempty"` // about how many bytes it has
	// Group is the same for the disks of one guest, which enter a recovery point only together.
	Group int `json:"Group"`
	// Snapshot is zero if the cut has left the volume out, or if its description is invalid. Why is the reason.
	Snapshot SourceSnapshot  `json:"Snapshot,omitzero"`
	Why      string          `json:"Why,omitempty"`
	Common   *CommonSnapshot `json:"Common,omitempty"`
	// Template is another volume with which this one probably shares most of its data.
	Template ids.Volume `json:"Template,omitzero"`
}

// CommonSnapshot is a snapshot of the primary that was copied from this site, when the roles were the other way round.
type CommonSnapshot struct {
	Snapshot ids.ID      `json:"Snapshot"`
	Origin   ids.ID      `json:"Origin"`  // the snapshot at this site
	Lineage  ids.Lineage `json:"Lineage"` // of the volume at this site, at that time
}

// SaveCut saves a cut. Site is its compressed site.json, and is left out if Pairing.Sites has it.
type SaveCut struct {
	Epoch uint64  `json:"Epoch"`
	Cut   SiteCut `json:"Cut"`
	Site  []byte  `json:"Site,omitempty"`
}

// ErrBadCut is returned for a cut, or a volume in it, that the standby refuses.
var ErrBadCut = fault.New(fault.Conflict, "the primary site has sent something that cannot be right",
	"the recovery points stay; find out whether somebody has tampered with the primary")

// Volume returns the volume that has this id at the primary. c may be nil.
func (c *SiteCut) Volume(id ids.Volume) (CutVolume, bool) {
	if c != nil {
		if i := slices.IndexFunc(c.Volumes, func(w CutVolume) bool { return w.ID == id }); i >= 0 {
			return c.Volumes[i], true
		}
	}
	return CutVolume{}, false
}

// Check returns ErrBadCut if no volume can have this snapshot.
func (w CutVolume) Check() error {
	x, step := w.Snapshot, int64(w.Logical)
	if w.Share {
		step = SizeStep
	}
	switch {
	case x.ID.IsZero() || x.Lineage.IsZero():
		return fault.Because(ErrBadCut, "%s has no snapshot", w.Name)
	case w.Logical != 512 && w.Logical != 4096 || x.Size <= 0 || x.Size > maxSize || x.Size%step != 0 ||
		w.Share && x.Size < MinVolumeSize:
		return fault.Because(ErrBadCut, "%s cannot have %d bytes in blocks of %d", w.Name, x.Size, w.Logical)
	case w.Share != (x.Files != nil) || w.Share && x.Files.check(x.Size) != nil:
		return fault.Because(ErrBadCut, "the place of the file tree of %s is wrong", w.Name)
	}
	return nil
}

// CheckCopyTo returns an error if the snapshot must not be copied into a standby volume. A volume that was this site's
// own may be larger than its original, because it may have grown after the last recovery point of the other site.
func (w CutVolume) CheckCopyTo(v Volume) error {
	g, least := v.Standby, v.Standby.Copy.Of.Size
	if g.OwnName == "" {
		least = max(least, v.VisibleSize())
	}
	switch err := w.Check(); {
	case err != nil:
		return err
	case w.Share != g.Share || w.Logical != v.Logical:
		return fault.Because(ErrBadCut, "%s has changed its kind or its block size", w.Name)
	case w.Snapshot.Size < least:
		kind := "volume"
		if w.Share {
			kind = "share"
		}
		return fault.Because(ErrBadCut, "%s has shrunk from %d to %d bytes; if the primary was restored from an older "+
			"backup, run this there: pmsapp %s resize %s %d", w.Name, least, w.Snapshot.Size, kind, w.Name, least)
	case g.Unsaved:
		return fault.Because(ErrInUse, "%s needs a snapshot first, because the catalog was restored", w.Name)
	}
	return nil
}

// SiteDigest returns the key of a compressed site.json.
func SiteDigest(site []byte) string {
	sum := sha256.Sum256(site)
	return hex.EncodeToString(sum[:])
}

// storeSite adds a compressed site.json to Pairing.Sites, and returns its key.
func (s *State) storeSite(site []byte) (string, error) {
	if len(site) == 0 || len(site) > MaxSiteBytes {
		return "", invalid("a site.json of %d compressed bytes, where %d are the most", len(site), MaxSiteBytes)
	}
	all, key := map[string]SecretBytes{}, SiteDigest(site)
	maps.Copy(all, s.Pairing.Sites)
	all[key], s.Pairing.Sites = site, all
	return key, nil
}

func (b SaveCut) apply(s *State, _ Command) (Result, error) {
	if err := s.checkPulling(b.Epoch); err != nil {
		return Result{}, err
	}
	if err := b.Cut.check(); err != nil {
		return Result{}, err
	}
	if len(b.Site) > 0 {
		if _, err := s.storeSite(b.Site); err != nil {
			return Result{}, err
		}
	}
	if s.Pairing.Sites[b.Cut.Site] == nil {
		return Result{}, fault.Because(ErrBadCut, "the cut has no site.json")
	}
	s.Pairing.Cut = &b.Cut
	standby := s.StandbyVolumes()
	var renamed []Volume
	for _, w := range b.Cut.Volumes {
		if v, has := standby[w.ID]; has && v.Standby.Name != w.Name {
			v.changeStandby(func(g *StandbyVolume) { g.Name = w.Name })
			renamed = append(renamed, v)
		}
	}
	s.setVolumes(renamed)
	s.tidyPoints()
	sum := 0
	for _, site := range s.Pairing.Sites {
		sum += len(site)
	}
	if sum > maxAllSiteBytes {
		return Result{}, fmt.Errorf("%w different configurations in the recovery points: delete some points", ErrLimit)
	}
	return Result{}, nil
}

func (c *SiteCut) check() error {
	if c.ID.IsZero() || len(c.Volumes) > MaxVolumes {
		return fault.Because(ErrBadCut, "the cut has no id, or has %d volumes", len(c.Volumes))
	}
	seen, names := map[ids.Volume]bool{}, map[string]bool{}
	for _, w := range c.Volumes {
		if w.ID.IsZero() || seen[w.ID] || names[w.Name] || CheckVolumeName(w.Name) != nil || len(w.Why) > MaxText {
			return fault.Because(ErrBadCut, "the cut has no id and name of its own for the volume %.130q", w.Name)
		}
		seen[w.ID], names[w.Name] = true, true
	}
	return nil
}
