package sitefile

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v3"
)

func TestWhatTheFileLacksIsRemovedOnlyIfItsFormatAndFlagAllowIt(t *testing.T) {
	const (
		numbered = "format: 1\n"
		exact    = numbered + "x-exact: 1\n"
		narrowed = "shares: {docs: {rules: {192.0.2.7: }}}"
	)

	for text, want := range map[string][]string{
		narrowed:            {"created share-rule docs: 192.0.2.7", "surplus share-rule docs: 192.0.2.0/24"},
		numbered + narrowed: {"created share-rule docs: 192.0.2.7", "removed share-rule docs: 192.0.2.0/24"},

		numbered + "shares: {docs: }":             nil,
		numbered + "hosts: none":                  nil,
		numbered + "receivers: {mail: none}":      {"removed receiver mail"},
		numbered + "volumes: {vm1: {maps: none}}": {"removed map vm1: esx1"},
		"volumes: {vm1: {maps: none}}":            {"surplus map vm1: esx1"},

		numbered + "volumes: {vm2: {export: none, maps: {esx1: }}}": {"removed export vm2", "created map vm2: esx1"},

		exact + "shares: none":               {"removed share-rule docs: 192.0.2.0/24"},
		exact + "hosts: none\nvolumes: none": {"removed export vm2", "removed map vm1: esx1", "removed host esx1"},
		exact + "hosts: {esx1: }":            {"changed host esx1 chap_user=none"},
		exact + "timeouts: {hosts.noop_interval: 7s}": {
			"changed timeouts  hold_timeout=default hosts.noop_interval=7s"},
	} {
		f := mustRead(t, text)
		f.isExact = strings.HasPrefix(text, exact)

		plan, err := f.Compare(describe(mustRead(t, cluster)), nil)
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}

		if diff := cmp.Diff(want, differencesIn(plan)); diff != "" {
			t.Errorf("the differences for %q are others (-want +got):\n%s", text, diff)
		}
	}
}

func differencesIn(plan *Plan) (all []string) {
	for _, s := range plan.Steps {
		line := fmt.Sprint(s.Result, " ", s.Kind, " ", s.Name)
		for _, c := range s.Changes {
			line += " " + c.Key + "=" + c.To
		}

		if s.Result != Unchanged {
			all = append(all, line)
		}
	}

	for _, x := range plan.Extras {
		if x.IsSurplus {
			all = append(all, "surplus "+x.Kind+" "+x.Name)
		}
	}

	return all
}

func TestExactFileKeepsTheTimeoutsOfItsProfile(t *testing.T) {
	f := mustRead(t, "format: 1\ntimeouts: {profile: proxmox}")
	f.isExact = true

	site := describe(mustRead(t, "timeouts: {profile: proxmox}"))
	for field, value := range timeoutsOfProfile(site.Objects[0].Values) {
		site.Objects[0].Values[field] = value
	}

	plan, err := f.Compare(site, nil)
	if err != nil || plan.Changed || len(plan.Extras) > 0 {
		t.Errorf("expected no difference, got %+v (%v)", plan, err)
	}
}

func TestExportDoesNotOpenByLosingItsLastName(t *testing.T) {
	_, err := compare(t, "volumes: {vm2: {export: {initiators: none}}}")
	if err == nil || !strings.Contains(err.Error(), "it names no host") {
		t.Errorf("expected the mistake that the export names no host, got %v", err)
	}
}

// An export that omitted a key with its standard value would overlook a later change of it.
func TestExportStatesEachKey(t *testing.T) {
	var omitted []string

	for _, kind := range kinds() {
		for _, k := range kind.keys {
			o := object{kind: kind, path: kind.pattern, values: values{"address": k.scheme}}
			isKey := func(n *yaml.Node) bool { return n.Value == k.name() }
			if !k.isRequired && !slices.ContainsFunc(o.nodes(), isKey) {
				omitted = append(omitted, kind.name+" "+k.name())
			}
		}
	}

	want := slices.Concat(
		// They never change.
		[]string{"volume scratch", "volume logical_block", "share use", "share scratch", "repository passphrase_file"},
		// The cluster describes a value wherever they apply.
		[]string{"virtual-address source", "ups wait", "pool size", "pool reserve", "repository node",
			"repository key_id_file", "repository secret_key_file", "repository lock_days", "repository verify_data",
			"volume replicas", "map lun", "share replicas", "share owner", "share mode"},
		// They come and go with another key.
		[]string{"host chap_secret_file", "host mutual_secret_file", "export chap_secret_file", "receiver url_file"})

	if diff := cmp.Diff(slices.Sorted(slices.Values(want)), slices.Sorted(slices.Values(omitted))); diff != "" {
		t.Errorf("the keys that an export may omit differ (-want +got):\n%s", diff)
	}
}
