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
	squashed := []catalog.ShareRule{{Squash: catalog.SquashRoot}}
	trusted := []catalog.ShareRule{{Squash: catalog.SquashRoot}, {Squash: catalog.SquashNone}}

	for _, c := range []struct {
		name   string
		owner  uint32
		mode   uint16
		rules  []catalog.ShareRule
		quotas catalog.UserQuotas
		guests []string
		want   string
	}{
		{name: "a new share for hypervisors", mode: 0o755, want: "guests"},
		{name: "root may write", mode: 0o755, rules: trusted, want: "guests"},
		{name: "a domain of oVirt", owner: 36, mode: 0o755, rules: squashed, want: "guests"},
		{name: "a datastore that all may write", mode: 0o777, rules: squashed, want: "guests"},
		{name: "a datastore with a quota for root", mode: 0o755, rules: trusted,
			quotas: catalog.UserQuotas{0: 1 << 50}, want: "guests"},
		{name: "one service and the anonymous user", mode: 0o755, rules: squashed,
			quotas: catalog.UserQuotas{9869: 1 << 50, 65534: 1 << 50}, want: "guests"},
		{name: "a connector reports guests", mode: 0o1777, rules: trusted, guests: []string{"erp"}, want: "guests"},
		{name: "a new share for people", mode: 0o1777, want: "people"},
		{name: "one machine of a share for people is trusted", mode: 0o1777, rules: trusted, want: "people"},
		{name: "the folder of a group", owner: 1000, mode: 0o2775, rules: squashed, want: "people"},
		{name: "a default quota", mode: 0o755, rules: trusted,
			quotas: catalog.UserQuotas{catalog.DefaultQuota: 1 << 30}, want: "people"},
		{name: "several users", mode: 0o755, rules: squashed,
			quotas: catalog.UserQuotas{1000: 1 << 30, 1001: 1 << 30}, want: "people"},
	} {
		s := newSite()
		share := s.volume("guests", InSync, InSync)
		share.Guests = c.guests
		s.fillShare(share, 100)
		s.record(share, func(v *catalog.Volume) { v.UserQuotas = c.quotas })

		chmod := filetree.Op{Kind: filetree.SetAttr, Ino: filetree.Root,
			Set: filetree.Set{Fields: filetree.SetMode | filetree.SetUID, Mode: c.mode, UID: c.owner}}
		s.State.Trees[share.ID], _ = s.State.Trees[share.ID].Apply(filetree.Batch{Ops: []filetree.Op{chmod}}, 0)
		s.State.Shares = map[ids.Volume]catalog.ShareExport{share.ID: {Rules: c.rules}}
		s.node(0).NFS, s.node(1).NFS = "192.0.2.1:2049", "192.0.2.2:2049"

		f := s.facts()
		all := Warnings(f)
		headline := f.Judge(all)

		full := all[slices.IndexFunc(all, func(w warning.Warning) bool { return w.Kind == warning.ShareFull.Kind })]
		for _, effect := range []string{headline.Effect, full.Alert().Guidance.Effect, f.EffectOf(full.Problem, all)} {
			isRight := strings.Contains(effect, "people") == (c.want == "people")
			if !isRight || !strings.Contains(full.Text, "pmsapp share resize guests SIZE") {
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
