package cli

import (
	"encoding/json"
	"testing"
)

func TestShareExportSendsOnlyWhatWasTyped(t *testing.T) {
	const clients = `{"clients":["192.0.2.7"]`

	for _, c := range []struct {
		cmd  shareExportCmd
		want string
	}{
		{shareExportCmd{}, ``},
		{shareExportCmd{Writable: true, Insecure: true}, `,"read_only":false,"secure":false`},
		{shareExportCmd{AnonUID: new(uint32)}, `,"anon_uid":0,"anon_root":true`},
		{shareExportCmd{AnonGID: new(uint32(1000))}, `,"anon_gid":1000`},
		{shareExportCmd{ReadOnly: true}, `,"read_only":true`},
	} {
		got, err := json.Marshal(c.cmd.request([]string{"192.0.2.7"}))
		if want := clients + c.want + "}"; err != nil || string(got) != want {
			t.Errorf("expected the request %s, got %s and %v", want, got, err)
		}
	}
}
