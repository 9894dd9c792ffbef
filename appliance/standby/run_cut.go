package standby

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/site"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// fetchCut asks the primary for a cut, saves it if it is new, and returns the demotion that it follows.
func (m *Manager) fetchCut(ctx context.Context, st *catalog.State, line Line) (demotion ids.ID, err error) {
	saved := cmp.Or(st.Pairing.Cut, &catalog.SiteCut{})
	asked, askedOn := time.Now(), m.cfg.Date()
	answer, err := line.Cut(ctx, api.CutRequest{Keep: neededSnapshots(st), Site: saved.Site})
	if p := &st.Pairing; errors.Is(err, api.ErrWait) && p.Switched != nil && p.Cut == nil && p.Promotion == nil {
		m.loop.askAt = asked.Add(retryPause) // After each switch the new primary first finishes its promotion.
		return ids.ID{}, nil
	}
	if err = cmp.Or(lineError(err), checkFormat(answer.Format)); err != nil {
		return ids.ID{}, err
	}
	if answer.ID == saved.ID && answer.Demotion == saved.Demotion { // the primary's clock says that it is too early
		m.loop.askAt = asked.Add(2 * retryPause)
		return answer.Demotion, nil
	}
	b, err := checkedCut(answer, askedOn, m.cfg.Date())
	if b.Epoch = st.Epoch; err == nil {
		err = m.propose(ctx, b)
	}
	return answer.Demotion, err
}

// neededSnapshots returns the snapshots that the primary is to keep: those that are being copied, and the bases.
func neededSnapshots(st *catalog.State) []ids.ID {
	keep := []ids.ID{}
	for _, v := range st.StandbyVolumes() {
		c := v.Standby.Copy
		if c.Stage == catalog.CopyRunning && !c.Base.IsZero() {
			keep = append(keep, c.Base)
		}
		if c.Stage == catalog.CopyRunning || c.IsComplete() {
			keep = append(keep, c.Of.ID)
		}
	}
	return keep
}

// checkedCut converts the primary's answer to the command that saves it. A volume with an invalid description is
// treated like one that the primary has left out, so that the others go on.
func checkedCut(a api.Cut, asked, now time.Time) (catalog.SaveCut, error) {
	b := catalog.SaveCut{Site: a.Site, Cut: catalog.SiteCut{ID: a.ID, Asked: asked.UTC(), Demotion: a.Demotion,
		Site: site.PlainText(a.SiteDigest, 64)}}
	if len(a.Volumes) > catalog.MaxVolumes {
		return b, badStream("a cut of %d volumes, and a cluster has at most %d", len(a.Volumes), catalog.MaxVolumes)
	}
	if len(a.Site) > 0 {
		if _, err := unpackSite(a.Site); err != nil {
			return b, err
		}
	}
	for _, v := range a.Volumes {
		if catalog.CheckVolumeName(v.Name) != nil {
			return b, badStream("a volume with the impossible name %.130q", v.Name)
		}
		w := catalog.CutVolume{ID: v.ID, Name: v.Name, Share: v.Share, Logical: v.Logical, Group: v.Group,
			Used: bytesToCopy(v), Template: v.Template, Common: (*catalog.CommonSnapshot)(v.Common),
			Snapshot: catalog.SourceSnapshot{ID: v.Snapshot, Cut: a.ID, Time: cmp.Or(notAfter(a.Time, now), now.UTC()),
				Lineage: v.Lineage, Size: v.Size, Files: treeLocation(v.Files)}}
		if v.Snapshot.IsZero() {
			w.Snapshot, w.Why = catalog.SourceSnapshot{}, "the primary has no snapshot of it"
			if v.Why != "" {
				w.Why += ": " + site.PlainText(v.Why, maxWhy)
			}
		} else if err := w.Check(); err != nil {
			w.Snapshot, w.Why = catalog.SourceSnapshot{}, explain(err)
		}
		b.Cut.Volumes = append(b.Cut.Volumes, w)
	}
	return b, nil
}

func treeLocation(f *api.CutFiles) *catalog.TreeImageLocation {
	if f == nil {
		return nil
	}
	at := &catalog.TreeImageLocation{Clock: f.Clock}
	for _, p := range f.Parts[:min(len(f.Parts), catalog.MaxImageParts+1)] {
		at.Parts = append(at.Parts, filetree.Span{File: at.Size, Vol: p.Offset, Len: p.Length})
		at.Size += p.Length
	}
	return at
}
