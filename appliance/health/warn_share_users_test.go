package health

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// fillQuota gives root, who owns the file of fillShare, a limit of 10 GiB, and uses a percentage of it.
func (s *site) fillQuota(v *Volume, percent int64) {
	s.fillShare(v, 10)
	s.record(v, func(c *catalog.Volume) { c.UserQuotas = catalog.UserQuotas{0: 10 << 30 * 100 / percent} })
}

func TestQuotaWarnsFromNinetyPercentWithoutFlapping(t *testing.T) {
	s := newSite()
	share := s.volume("office", InSync, InSync)

	for _, step := range []struct {
		percent  int64
		severity int
	}{{89, 0}, {90, 1}, {88, 1}, {100, 2}, {87, 0}, {89, 0}} {
		s.fillQuota(share, step.percent)

		if got := s.look()[warning.QuotaNear.Kind]; got != step.severity {
			t.Errorf("at %d %%: got the severity %d, want %d", step.percent, got, step.severity)
		}
	}
}

func TestFullShareSpeaksOfThoseWhoUseIt(t *testing.T) {
	squashed, trusted := catalog.ShareRule{Squash: catalog.SquashRoot}, catalog.ShareRule{Squash: catalog.SquashNone}

	for _, c := range []struct {
		name  string
		mode  uint16
		rules []catalog.ShareRule
		want  string
	}{
		{"a new share for hypervisors", 0o755, nil, "guests"},
		{"root may write", 0o755, []catalog.ShareRule{squashed, trusted}, "guests"},
		{"a new share for people", 0o1777, nil, "people"},
		{"one machine of a share for people is trusted", 0o1777, []catalog.ShareRule{squashed, trusted}, "people"},
		{"only users may write", 0o755, []catalog.ShareRule{squashed}, "people"},
	} {
		s := newSite()
		share := s.volume("guests", InSync, InSync)
		s.fillShare(share, 100)

		chmod := filetree.Op{Kind: filetree.SetAttr, Ino: filetree.Root,
			Set: filetree.Set{Fields: filetree.SetMode, Mode: c.mode}}
		s.State.Trees[share.ID], _ = s.State.Trees[share.ID].Apply(filetree.Batch{Ops: []filetree.Op{chmod}}, 0)
		s.State.Shares = map[ids.Volume]catalog.ShareExport{share.ID: {Rules: c.rules}}
		s.node(0).NFS, s.node(1).NFS = "192.0.2.1:2049", "192.0.2.2:2049"

		f := s.facts()
		all := Warnings(f)
		headline := f.Judge(all)

		full := all[slices.IndexFunc(all, func(w warning.Warning) bool { return w.Kind == warning.ShareFull.Kind })]
		for _, effect := range []string{headline.Effect, full.Alert().Guidance.Effect, f.EffectOf(full.Problem, all)} {
			if !strings.Contains(effect, c.want) || !strings.Contains(full.Text, "pmsapp share resize guests SIZE") {
				t.Errorf("%s: got %q and %q, want %s, and the same name", c.name, effect, full.Text, c.want)
			}
		}
	}
}

func TestNoWarningOfAShareForPeopleSpeaksOfGuests(t *testing.T) {
	onlyOfLUNs := strings.Fields(`guest-freeze-fails guest-partly-backed-up guest-proof-failed target-name
		lun-barred volume-server`)
	ofGuests := regexp.MustCompile(`(?i).{0,40}(guest|hypervisor).{0,40}`)

	for _, c := range allStates() {
		for _, w := range Warnings(c.facts()) {
			if w.Subject.Type != warning.OfVolume || slices.Contains(onlyOfLUNs, string(w.Kind)) {
				continue
			}

			w = w.ForPeople()
			words, err := json.Marshal([]any{w.Alert(), w.Brief})
			if found := ofGuests.Find(words); found != nil || err != nil {
				t.Errorf("%s says %q (%v), want a phrase for it in wordsForPeople", w.Kind, found, err)
			}
		}
	}
}
