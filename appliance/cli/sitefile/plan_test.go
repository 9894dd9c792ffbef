package sitefile

import (
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/settings"
)

const cluster = `
hosts:
  esx1: {iqns: [iqn.2026-11.example:a, iqn.2026-11.example:b], chap_user: esx1, chap_secret_file: old}
volumes:
  vm1: {size: 2G, replicas: 2, maps: {esx1: {lun: 1}}}
  vm2: {size: 1G, export: {initiators: iqn.2026-11.example:c, addresses: 192.0.2.1, read_only: true}}
shares:
  docs: {size: 1G, rules: {192.0.2.0/24: {read_only: true}}}
timeouts: {hold_timeout: 30s}
receivers: {mail: {form: mail, url: "smtp://example.com"}}
`

func compare(t *testing.T, text string) (*Plan, error) {
	t.Helper()

	return mustRead(t, text).Compare(describe(mustRead(t, cluster)), func(_, file string) (string, error) {
		if file == "missing" {
			return "", fs.ErrNotExist
		}
		if file == "server" {
			return "smtp://example.com", nil
		}
		return "content of " + file, nil
	})
}

func TestPoolThatIsOfflineIsNotCompared(t *testing.T) {
	site := describe(mustRead(t, cluster))
	site.Unknown = []api.SiteObject{{Path: []string{"pools", "node2", "/pool"}}}

	plan, err := mustRead(t, "pools: {node1: {/pool: {size: 1G}}, node2: {/pool: {size: 1G}}}").Compare(site, nil)
	if err != nil {
		t.Fatal(err)
	}

	if plan.Count(Created) != 1 || plan.Count(Unchanged) != 1 || len(plan.Notes) != 1 {
		t.Errorf("expected a step only for the pool that is online, and a note on the other, got %+v", plan)
	}
}

func TestStepsOfANodeThatIsGoneAreRefused(t *testing.T) {
	site := describe(mustRead(t, "nodes: {node1: {room: a}}"))

	file := "nodes: {node1: {room: b}, node2: {room: b, ups: {name: ups@host}}, node3: {room: none}}"

	plan, err := mustRead(t, file).Compare(site, nil)
	if err != nil {
		t.Fatal(err)
	}

	if plan.Count(Changed) != 1 || plan.Count(Refused) != 2 {
		t.Errorf("expected a change of node1, and refusals only for node2, got %+v", plan)
	}
}

func TestStepsSendOnlyWhatTheFileChanges(t *testing.T) {
	for text, want := range map[string][]string{
		cluster: nil,

		"hosts: {esx1: {iqns: [iqn.2026-11.example:b, iqn.2026-11.example:a]}}": nil,
		"hosts: {esx1: {chap_user: esx1, chap_secret_file: missing}}":           nil,
		"hosts: {esx1: {chap_user: esx1, chap_secret_file: new}}": {
			"changed host map[chap_secret:content of new chap_user:esx1]"},

		"volumes: {vm2: {export: }}":                 nil,
		"volumes: {vm2: {export: {paths: nodes}}}":   {"changed export map[paths:nodes]"},
		"volumes: {vm2: {export: {everybody: yes}}}": {"changed export map[everybody:true]"},
		"shares: {docs: {rules: {192.0.2.*: }}}":     nil,

		"volumes: {vm1: {size: 3G, note: x}}": {
			"changed volume map[size:3221225472]", "changed volume map[note:x]"},
		"volumes: {vm1: {size: 1G}}":               {"refused volume map[size:1073741824]"},
		"volumes: {vm1: {replicas: 1}}":            {"refused volume map[replicas:1]"},
		"volumes: {vm1: {maps: {esx1: {lun: 2}}}}": {"refused map map[lun:2]"},
		"volumes: {pve-vm-1-disk-0: {size: 1G}}":   {"refused volume map[]"},
		"volumes: {new: {size: 1M, server: leader, use: unknown}}": {
			"created volume map[size:1048576]", "changed volume map[server:leader]"},

		"receivers: {mail: {url_file: server}}": nil,
		"receivers: {mail: {weekly: on}}":       {"changed receiver map[form:mail url:smtp://example.com weekly:true]"},

		"timeouts: {profile: lan, hold_timeout: 30s}": {"changed timeouts map[hold_timeout:30s profile:lan]"},
	} {
		plan, err := compare(t, text)
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}

		var got []string
		for _, s := range plan.Steps {
			if s.Result != Unchanged {
				got = append(got, fmt.Sprint(s.Result, " ", s.Kind, " ", s.values))
			}
		}

		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("the steps for %s differ (-want +got):\n%s", text, diff)
		}
	}
}

func TestFileThatCannotBeAppliedGivesNoSteps(t *testing.T) {
	for text, want := range map[string]string{
		"volumes: {a: }":                                       "volume a: it is new, and needs the key size",
		"volumes: {a: {size: 1G, export: }}":                   "export a: it names no host",
		"volumes: {a: {size: 1G, export: {addresses: any}}}":   "export a: it names no host",
		"volumes: {vm1: {maps: {esx9: }}}":                     `has "esx9" among its hosts`,
		"volumes: {vm2: {export: {addresses: '@lab'}}}":        `has "lab" among its address_groups`,
		"volumes: {vm2: {export: , maps: {esx1: }}}":           "cannot have maps",
		"volumes: {vm1: }\nshares: {VM1: {size: 1G}}":          "line 2: share VM1: line 1 has the same name",
		"hosts: {esx1: {chap_user: other}}":                    "need each other",
		"users: {anna: {role: admin, password_file: missing}}": "password_file: file does not exist",
	} {
		if _, err := compare(t, text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s gives the error %v, want %q", text, err, want)
		}
	}
}

func TestPlanListsWhatTheFileLacks(t *testing.T) {
	plan, err := compare(t, "volumes: {vm1: , vm2: {export: {read_only: true, addresses: 192.0.2.1}}}")
	if err != nil {
		t.Fatal(err)
	}

	want := []Extra{{Kind: "timeouts", Key: "hold_timeout"}, {Kind: "host", Name: "esx1"},
		{Kind: "export", Name: "vm2", Key: "initiators"}, {Kind: "map", Name: "vm1: esx1"},
		{Kind: "share", Name: "docs"},
		{Kind: "share-rule", Name: "docs: 192.0.2.0/24"}, {Kind: "receiver", Name: "mail"}}
	if diff := cmp.Diff(want, plan.Extras); diff != "" {
		t.Errorf("the list differs (-want +got):\n%s", diff)
	}
}

// A key whose name no body has would be refused at each run.
func TestEachKeyHasACallThatChangesIt(t *testing.T) {
	var fixed []string

	for _, kind := range kinds() {
		for _, k := range kind.keys {
			sets := func(c call) bool { return slices.Contains(c.fields, k.field) }
			if slices.ContainsFunc(kind.changes, sets) {
				continue
			}

			fixed = append(fixed, kind.name+" "+k.name())
			if !sets(kind.create) {
				t.Errorf("no call sets %s of a %s", k.name(), kind.name)
			}
		}
	}

	want := []string{"volume scratch", "volume logical_block", "map lun", "share scratch",
		"user password_file"}
	if diff := cmp.Diff(want, fixed); diff != "" {
		t.Errorf("the keys that only a creation sets differ (-want +got):\n%s", diff)
	}
}

func TestEachSettingIsInTheFileOrHasAReason(t *testing.T) {
	leftOut := strings.Fields(strings.Join([]string{
		"login addresses host_timeouts profile timeouts user receiver repository", // They have keys of their own.
		"home_address virtual_address ups heartbeat catalog_copies",               // So do these.
		"pool_class cables",                           // They belong to the machines.
		"token connectors disk_encryption key_server", // The cluster makes their secrets.
		"certificate",                                 // It is a secret as a whole.
		"resync_paused declined",                      // They pass.
	}, " "))

	for _, row := range settings.Table() {
		if row.IsInFile() == slices.Contains(leftOut, row.Name) {
			t.Errorf("the setting %s must either have a Send, or be listed here", row.Name)
		}

		if row.Parse != nil && row.Example != "" {
			if parsed, err := row.Parse(row.Example); parsed != row.Example || err != nil {
				t.Errorf("%s reads its example as %q, %v; want %q", row.Name, parsed, err, row.Example)
			}
		}
	}
}

func TestGroupThatHasLostItsLastMemberIsNoMistake(t *testing.T) {
	f := mustRead(t, "volumes: {vm1: {size: 1G, export: {addresses: '@empty'}}}")

	if plan, err := f.Compare(describe(f), nil); err != nil || plan.Changed {
		t.Errorf("expected a site to equal its own file, got %+v (%v)", plan, err)
	}
}
