package luns

import (
	"testing"

	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/target/scsi"
)

func TestSecondWindowsHostNeedsADeclaredUse(t *testing.T) {
	const hv1, hv2, hv3 = scsi.WindowsPrefix + "hv1", scsi.WindowsPrefix + "hv2", scsi.WindowsPrefix + "hv3"
	exportTo := func(initiators ...string) *catalog.Export { return &catalog.Export{Initiators: initiators} }
	one, two := []catalog.Mapping{{Host: "hv1"}}, []catalog.Mapping{{Host: "hv1"}, {Host: "hv2"}}

	for name, c := range map[string]struct {
		use                    catalog.UseMode
		maps                   []catalog.Mapping
		exported               []string
		export                 *catalog.Export
		hosts                  []string
		isRestoring, isRefused bool
	}{
		"a first host":               {hosts: []string{"hv1"}},
		"a second host":              {maps: one, hosts: []string{"hv2"}, isRefused: true},
		"two hosts at once":          {hosts: []string{"hv1", "hv2"}, isRefused: true},
		"a third host":               {maps: two, hosts: []string{"hv3"}, isRefused: true},
		"a host that has it already": {maps: two, hosts: []string{"hv2"}},
		"a host beside a reader":     {maps: []catalog.Mapping{{Host: "hv1", ReadOnly: true}}, hosts: []string{"hv2"}},
		"a Linux host":               {maps: one, hosts: []string{"pve"}},
		"a shared volume":            {use: catalog.UseShared, maps: one, hosts: []string{"hv2"}},
		"a restore":                  {isRestoring: true, maps: one, hosts: []string{"hv2"}},
		"an export to two":           {export: exportTo(hv1, hv2), isRefused: true},
		"an added initiator":         {exported: []string{hv1}, export: exportTo(hv1, hv2), isRefused: true},
		"another initiator instead":  {exported: []string{hv1}, export: exportTo(hv2)},
		"a removed initiator":        {exported: []string{hv1, hv2, hv3}, export: exportTo(hv1, hv2)},
		"a read-only export":         {export: &catalog.Export{Initiators: []string{hv1, hv2}, ReadOnly: true}},
	} {
		v := catalog.Volume{ID: ids.Volume{1}, Name: "data", Use: c.use}
		st := &catalog.State{
			Hosts: map[string]catalog.Host{"hv1": {IQNs: []string{hv1}}, "hv2": {IQNs: []string{hv2}},
				"hv3": {IQNs: []string{hv3}}, "pve": {IQNs: []string{"iqn.1993-08.org.debian:pve"}}},
			Maps:    map[ids.Volume][]catalog.Mapping{v.ID: c.maps},
			Exports: map[ids.Volume]catalog.Export{v.ID: {Initiators: c.exported}},
		}

		ctx := t.Context()
		if c.isRestoring {
			ctx = requests.Restoring(ctx)
		}

		if err := MayAddWriters(ctx, st, v, c.export, c.hosts...); (err != nil) != c.isRefused {
			t.Errorf("%s gives %v; want a refusal: %v", name, err, c.isRefused)
		}
	}
}
