package cli

import (
	"encoding/json"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
)

func TestShareExportSendsOnlyWhatWasTyped(t *testing.T) {
	const clients, nobody = `{"clients":["192.0.2.7"]`, `"anon_uid":65534,"anon_gid":65534`
	own := []api.ShareRule{{Client: "192.0.2.7/32", AnonUID: 1000, AnonGID: api.Nobody}}

	for _, c := range []struct {
		cmd   shareExportCmd
		rules []api.ShareRule
		want  string
	}{
		{shareExportCmd{}, nil, nobody + `,"secure":true`},
		{shareExportCmd{Writable: true, Insecure: true}, nil, `"read_only":false,` + nobody + `,"secure":false`},
		{shareExportCmd{AnonUID: new(uint32)}, nil, `"anon_uid":0,"anon_gid":65534,"anon_root":true,"secure":true`},
		{shareExportCmd{}, []api.ShareRule{{Client: "192.0.2.7/32", AnonUID: api.Nobody, AnonGID: api.Nobody}},
			`"anon_root":true`},
		{shareExportCmd{ReadOnly: true}, own, `"read_only":true,"anon_root":true`},
	} {
		got, err := json.Marshal(c.cmd.request([]string{"192.0.2.7"}, c.rules))
		if want := clients + "," + c.want + "}"; err != nil || string(got) != want {
			t.Errorf("expected the request %s, got %s and %v", want, got, err)
		}
	}
}
