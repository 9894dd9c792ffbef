package catalogbackup

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/porttest"
	"github.com/pmsapp/pmsapp/internal/private"
)

func TestHintAfterARefusedLoginFitsHowItWasGiven(t *testing.T) {
	for set, want := range map[api.SetCatalogCopies]string{
		{URL: "https://nas.lan/a%20b/", User: "anna", Password: "a%41b"}: "check them",
		{URL: "https://anna@nas.lan/", Password: "a%41b"}:                "check them",
		{URL: "https://anna:horse@nas.lan/"}:                             "check them",
		{URL: "https://anna:a%41b@nas.lan/"}:                             "outside the URL (--user)",
		{URL: "https://nas.lan/"}:                                        "give a user and a password (--user)",
	} {
		if got := loginHint(set); !strings.HasSuffix(got, want) {
			t.Errorf("%+v: got the hint %q, want it to end with %q", set, got, want)
		}
	}
}

// Nextcloud has the user, who is often an email address, in the path.
func TestUnreachableServerIsNamedThoughItsPathHasAnAtSign(t *testing.T) {
	closed := porttest.Reserve(t, "127.0.0.1")

	copies, err := parseCopies(api.SetCatalogCopies{URL: "https://" + closed + "/dav/files/anna@example.com/",
		User: "anna@example.com", Password: "horse"})
	if err != nil {
		t.Fatal(err)
	}

	err = upload(t.Context(), private.URL(copies.URL), "", "backup", nil)
	if err == nil || !strings.Contains(err.Error(), closed) || strings.Contains(err.Error(), "password") {
		t.Errorf("got %v, want an error that names the server, and does not blame the password", err)
	}
}
