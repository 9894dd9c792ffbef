package volumes

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/events"
	"github.com/pmsapp/pmsapp/appliance/volumes/reexport"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// TestFormerExportCommands: whoever restores a volume learns the commands that make its former exports again.
func TestFormerExportCommands(t *testing.T) {
	lun := &api.LUN{Initiators: []string{"iqn.1998-01.com.vmware:a", "iqn.1998-01.com.vmware:b"}, CHAPUser: "u",
		Paths: "nodes"}
	var many []api.Map
	for i := range uint16(40) {
		many = append(many, api.Map{Host: fmt.Sprintf("host%d", i), LUN: i})
	}
	for what, c := range map[string]struct {
		volume api.Volume
		rules  []api.ShareRule
		want   []string // nil: one command for each map
	}{
		"a LUN and a map": {volume: api.Volume{LUN: lun, Maps: []api.Map{{Host: "h", LUN: 3, ReadOnly: true}}},
			want: []string{"pmsapp lun export new --initiator iqn.1998-01.com.vmware:a --initiator " +
				"iqn.1998-01.com.vmware:b --chap-user u --paths nodes", "pmsapp lun map new h --lun 3 --read-only"}},
		"a share": {rules: []api.ShareRule{{Client: "192.0.2.0/24", Squash: "none", AnonUID: 65534, AnonGID: 65534},
			{Client: "2001:db8::/64", ReadOnly: true, Squash: "root", AnonUID: 7, Secure: true}},
			want: []string{"pmsapp share export new --client 192.0.2.0/24 --squash none --insecure",
				"pmsapp share export new --client 2001:db8::/64 --read-only --anon-uid 7 --anon-gid 0"}},
		"no exports":             {want: []string{}},
		"more than an event has": {volume: api.Volume{Maps: many}},
	} {
		c.volume.Name = "export" // a name that is a word of the commands, too
		v := catalog.Volume{ID: ids.NewVolume(), Name: "export"}
		st := catalog.Empty()
		for _, x := range eventsOfExports(v, reexport.Exports(c.volume, c.rules)) {
			e := events.Entry(x, time.Now())
			e.Index = 8
			st.Events = append(st.Events, e)
		}
		got := formerExportCommands(st, catalog.TrashedVolume{Volume: v, Since: 7}, "new")
		if c.want == nil && len(got) != len(many) || c.want != nil && !slices.Equal(got, c.want) {
			t.Errorf("%s:\n%s", what, strings.Join(got, "\n"))
		}
		// Exports from before an earlier restore do not count.
		if got := formerExportCommands(st, catalog.TrashedVolume{Volume: v, Since: 9}, "new"); len(got) > 0 {
			t.Errorf("%s: %q", what, got)
		}
	}
}
