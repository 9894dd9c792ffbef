package admin

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/sitefile"
	"github.com/pmsapp/pmsapp/internal/seed"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
	"github.com/pmsapp/pmsapp/systemtest/rig/turn"
)

// editChoices has, for each section, edits of wholeSite. Some are harmless, some harmful, and some impossible. $N is a
// new number, and each [[a|b]] is one of its choices.
var editChoices = map[string][]string{
	"settings": {"traffic_encryption: [[on|off]]", "lock_days: [[3|40|9999]]", "cluster_name: [[none|Office]]",
		"over_subscription: [[none|3]]", "resync_limit: [[none|1M|200M]]", "second_factor: [[on|off]]"},
	"timeouts":       {"hold_timeout: [[10s|100s|default]]", "hosts.noop_timeout: [[20s|30s|default]]"},
	"nodes":          {"node[[1|2|9]]: {room: [[a|b|none|'no word']]}"},
	"repositories":   {"nas: {limit: [[none|1M]], lock_days: [[0|0|5]]}"},
	"address_groups": {"lab: {pc[[1|2|3]]: {addresses: [[192.0.2.7|192.0.2.8|0.0.0.0/0]]}}", "lab: none"},
	"hosts": {"esx1: {addresses: [[any|127.0.0.21|192.0.2.1]], paths: [[nodes|virtual]]}", "spare: none",
		"esx2: {chap_user: [[none|esx2, chap_secret_file: chap|esx2, chap_secret_file: other]]}",
		"spare: {iqns: 'iqn.2026-11.test:[[spare|esx1]]', addresses: [[any|192.0.2.3]]}"},
	"volumes": {"new$N: {size: [[1M|128T|1P]], replicas: [[1|1|3]]}", "mapped: {maps: [[none|{esx1: }|{esx2: }]]}",
		"named: {export: [[none|{hosts: esx1}|{hosts: [esx1, esx2]}|{everybody: true}]]}",
		"own: {export: {[[read_only: true|read_only: false|addresses: any|addresses: 192.0.2.1|paths: nodes]]}}",
		"own: {[[size: 128T|replicas: 3|durability: memory|durability: disk|server: node9|class: tape]]}"},
	"shares": {"docs: {rules: [[none|{192.0.2.0/24: {squash: none}}|{192.0.2.0/24: {squash: all}}|{0.0.0.0/0: }]]}",
		"docs: {[[mode: '770'|mode: '775'|size: 128T|use: exclusive]]}"},
	"schedules": {"nightly: {[[paused: true|paused: false|keep_daily: 2|keep_daily: 9|every: 30d|volumes: absent]]}",
		"weekly: [[none|{volumes: '*', every: 1w, keep_weekly: 2}]]"},
	"receivers": {"chat: [[none|{form: slack, url: '$URL', least: critical}|{form: slack, url: '$URL'}]]"},
	"heartbeat": {"url_file: [[url|chap]]"},
	"users": {"anna: [[none|{role: operator}]]",
		"carl: [[none|{role: operator, password_file: password}|{role: read-only, password_file: password}]]"},
}

// randomEdit returns a file with edits of one to three sections.
func randomEdit(r *rand.Rand, number int) string {
	var sections []string
	for section := range editChoices {
		sections = append(sections, section)
	}
	slices.Sort(sections)
	sections = append(sections, "volumes", "hosts") // They have the most edits.

	text := "format: 1\n"
	for range 1 + r.IntN(3) {
		section := sections[r.IntN(len(sections))]
		choices := editChoices[section]
		if !strings.Contains(text, "\n"+section+":") {
			text += fmt.Sprintf("%s: {%s}\n", section, choices[r.IntN(len(choices))])
		}
	}

	for strings.Contains(text, "[[") {
		before, rest, _ := strings.Cut(text, "[[")
		list, after, _ := strings.Cut(rest, "]]")
		choices := strings.Split(list, "|")
		text = before + choices[r.IntN(len(choices))] + after
	}

	return strings.ReplaceAll(text, "$N", fmt.Sprint(number))
}

func TestRehearsalEndsNoSession(t *testing.T) {
	t.Parallel()

	s := newFileSite(t, 1)
	s.Run("volume create own --size 16M --replicas 1 --address 127.0.0.0/8 --initiator " + testsite.HostIQN)
	s.Login("own", initiator.DiskConfig{})

	sessions := func() (all []string) {
		now, err := s.Client().Sessions(s.Ctx)
		s.Must(err)

		for _, session := range now.Sessions {
			all = append(all, fmt.Sprint(session.Target, session.Since))
		}
		return all
	}

	before := sessions()
	for _, export := range []string{"none", "{read_only: true}", "{addresses: 192.0.2.1}"} {
		s.expect(3, "cuts-host", "diff", "format: 1\nvolumes: {own: {export: "+export+"}}", "--yes")
	}

	if after := sessions(); len(before) == 0 || !slices.Equal(before, after) {
		t.Errorf("expected the sessions %q to last, got %q", before, after)
	}
}

func TestRehearsalLeavesNoRecordAndNeedsTheRoleOfItsCall(t *testing.T) {
	t.Parallel()

	s := newWholeSite(t, 1)

	const removals = "format: 1\nvolumes: none\nschedules: none\nreceivers: none\nusers: {anna: {role: admin}}"

	site := s.footprint()
	s.expect(3, "reduces-protection", "diff", removals, "--exact", "--yes")

	if after := s.footprint(); after != site {
		t.Errorf("expected the site to stay\n%s\ngot\n%s", site, after)
	}

	audit := s.Run("audit list --json")
	if strings.Contains(audit, "/v1/rehearsal") || strings.Contains(audit, "DELETE") {
		t.Errorf("expected no trace of the rehearsal in the audit log, got %s", audit)
	}

	var reader struct{ Token string }
	s.Must(json.Unmarshal([]byte(s.Run("token add review --role read-only --json")), &reader))

	token := s.save("token", reader.Token)
	plan, _ := s.site("diff", "format: 1\nvolumes: {own: {export: none}}", "--token-file", token)

	got := describePlan(plan)
	if !strings.Contains(got, "needs the role operator") || strings.Contains(got, "cuts-host") {
		t.Errorf("expected a reader to get only the refusal of its role, got %s", got)
	}
}

// Each rehearsal must also leave the site as it is.
func TestDiffShowsEachRefusalOfAJudgedStep(t *testing.T) {
	t.Parallel()

	edits := 200
	if !turn.TakesAll() { // Each turn has another seed.
		edits = 40
	}

	s, r := newWholeSite(t, 2), seed.Rand(t)
	s.Run("lun export own --change --address 127.0.0.0/8 --initiator " + testsite.HostIQN)
	s.Login("own", initiator.DiskConfig{})

	var judged, refused, open int
	for i := range edits {
		file, flags := randomEdit(r, i), []string{"--yes"}[:r.IntN(2)]

		before := s.footprint()
		rehearsed, _ := s.site("diff", file, flags...)
		if after := s.footprint(); after != before {
			t.Fatalf("expected diff to change nothing, got\n%s\ninstead of\n%s\nfor\n%s", after, before, file)
		}

		applied, _ := s.site("apply", file, flags...)
		for _, step := range rehearsed.Steps {
			if step.NotJudged != "" {
				open++
				continue
			}

			isForeseen := func(other sitefile.Step) bool {
				return other.Kind == step.Kind && other.Name == step.Name && other.Result == step.Result &&
					slices.Equal(other.Changes, step.Changes) && slices.Equal(refusedHarms(other), refusedHarms(step))
			}
			if !slices.ContainsFunc(applied.Steps, isForeseen) {
				t.Errorf("%s%v: expected apply to do as diff said,\n%s\ngot\n%s", file, flags, describePlan(rehearsed),
					describePlan(applied))
			}

			if step.Result != sitefile.Unchanged {
				judged++
			}
			if step.Result == sitefile.Refused {
				refused++
			}
		}
	}

	t.Logf("%d edits had %d judged steps, of which %d were refused, and %d others", edits, judged, refused, open)
	if refused == 0 || open > judged/4 {
		t.Error("expected some refusals, and that most steps are judged")
	}
}

func refusedHarms(s sitefile.Step) []api.HarmKind {
	if s.Error == nil {
		return nil
	}

	return api.KindsOf(s.Error.Harms)
}

// footprint describes the configuration.
func (s fileSite) footprint() string {
	site, err := s.Client().Site(s.Ctx)
	s.Must(err)

	text, err := sitefile.Write(site)
	s.Must(err)

	return string(text)
}
