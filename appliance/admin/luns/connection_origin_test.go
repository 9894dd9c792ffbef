package luns

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	basesite "github.com/pmsapp/pmsapp/appliance/site"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func TestVolumeIsACopyUnlessItIsTheOriginalOrReplacesADeletedOne(t *testing.T) {
	running, trashed, hidden, purged, foreign := ids.Volume{1}, ids.Volume{2}, ids.Volume{3}, ids.Volume{4},
		ids.Volume{5}
	trials := ids.ID{1}

	st := catalog.Empty()
	st.Volumes = map[ids.Volume]catalog.Volume{running: {}, hidden: {Name: "files", Hidden: &catalog.HiddenVolume{}}}
	st.Trash = map[ids.Volume]catalog.TrashedVolume{trashed: {Volume: catalog.Volume{Name: "files"}}}
	st.Deleted = []ids.Volume{purged}
	st.Repositories = map[ids.ID]catalog.Repository{trials: {RestoreMode: catalog.RestoreTrial}}

	restored := func(from ids.Volume, name string, repository ids.ID) catalog.Volume {
		return catalog.Volume{ID: ids.Volume{9}, Name: name, Predecessor: from,
			RestoredBackup: &catalog.RestoredBackup{Repository: repository}}
	}

	for name, c := range map[string]struct {
		volume       catalog.Volume
		wantCopy     bool
		wantReplaced [][]byte
	}{
		"a new volume":               {catalog.Volume{ID: running}, false, nil},
		"a clone":                    {catalog.Volume{Source: &catalog.CloneSource{}}, true, nil},
		"a real restore":             {catalog.Volume{ID: foreign, Predecessor: foreign}, false, nil},
		"a trial":                    {restored(foreign, "files", trials), true, nil},
		"a trial after a real one":   {restored(purged, "files", trials), true, nil},
		"beside the original":        {restored(running, "other", ids.ID{}), true, nil},
		"from another cluster, --as": {restored(foreign, "other", ids.ID{}), true, nil},
		"of a trashed volume, --as":  {restored(trashed, "other", ids.ID{}), true, nil},
		"of a trashed volume":        {restored(trashed, "files", ids.ID{}), false, [][]byte{trashed.NAA()}},
		"of a volume with clones":    {restored(hidden, "files", ids.ID{}), false, [][]byte{hidden.NAA()}},
		"of a purged volume":         {restored(purged, "files", ids.ID{}), false, [][]byte{purged.NAA()}},
		"a standby's second copy":    {catalog.Volume{ID: basesite.IDFor(st, purged)}, false, [][]byte{purged.NAA()}},
	} {
		isCopy, replaced := originOf(st, c.volume)
		if isCopy != c.wantCopy || !cmp.Equal(replaced, c.wantReplaced) {
			t.Errorf("%s: got copy=%v and the replaced volumes %x, want %v and %x", name, isCopy, replaced, c.wantCopy,
				c.wantReplaced)
		}
	}
}
