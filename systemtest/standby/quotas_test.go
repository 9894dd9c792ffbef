package standby

import (
	"bytes"
	"maps"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
)

func TestQuotasGoToTheStandbyAndComeBackAsTheyAre(t *testing.T) {
	startsDaemons(t)

	office := newLocalSite(t, "office", *binary, t.TempDir())
	home := newLocalSite(t, "home", *binary, t.TempDir())

	office.insist("", "share create files --size 64M --replicas 1 --for people")
	office.run("share mkdir files anna --owner 1000")
	office.run("share quota files 2M")
	office.run("share quota files 4M --user 1000")

	upload, err := office.Client().BeginUpload(office.Ctx, "files", api.NewUpload{Path: "anna/file", Size: mib / 2})
	office.Must(err)
	office.Must(office.Client().WriteUpload(office.Ctx, "files", upload, 0, bytes.Repeat([]byte{'a'}, mib/2)))

	expect := func(s *site, quotas map[string]string, limit int64) {
		t.Helper()

		users := []api.UserUsage{{UID: 1000, Used: mib / 2, Limit: limit}}
		got, err := s.Client().Share(s.Ctx, "files")
		if err != nil || !maps.Equal(got.Quotas, quotas) || !slices.Equal(got.Users, users) {
			t.Fatalf("%s has %v and %+v (%v), want %v and %+v", s.name, got.Quotas, got.Users, err, quotas, users)
		}
	}

	home.copyFrom(office)
	office.moveTo(home)
	expect(home, map[string]string{"default": "2M", "1000": "4M"}, 4*mib)

	home.run("share quota files none --user 1000")
	home.moveTo(office)
	expect(office, map[string]string{"default": "2M"}, 2*mib)
}
