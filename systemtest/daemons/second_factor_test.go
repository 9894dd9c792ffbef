package daemons

import (
	"archive/zip"
	"bytes"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/pquerna/otp/totp"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// codesWorkOnce gives a user a second factor, and uses two codes. After the leader has changed, each node refuses them.
// Neither a support bundle nor a backup of the catalog has the key.
func codesWorkOnce(t *testing.T, c *testsite.Site, user, password string) {
	t.Helper()
	ctx, admin := t.Context(), c.Client()
	key, err := admin.NewTOTPKey(ctx, api.KeyRequest{User: user, Password: password})
	c.Must(err)
	codeIn := func(d time.Duration) string {
		code, err := totp.GenerateCode(key.Key, time.Now().Add(d))
		c.Must(err)
		return code
	}
	enrolled, err := admin.Enrol(ctx, api.Enrolment{User: user, Password: password, Key: key.Key,
		NewCode: codeIn(0)})
	c.Must(err)
	try := func(n *local.Node, code string, want int) {
		t.Helper()
		login := api.Login{User: user, Password: password, Code: code}
		if status := ask(t, n, http.MethodPost, "/v1/login", "", login, nil); status != want {
			t.Fatalf("%s answers the code %q with %d, not %d", n.Name, code, status, want)
		}
	}
	code := codeIn(30 * time.Second)
	try(c.Nodes[0], code, http.StatusOK)
	try(c.Nodes[1], enrolled.RecoveryCodes[0], http.StatusOK)
	c.Must(admin.Transfer(ctx, ""))
	for i, n := range c.Nodes {
		_, err := as(t, n, enrolled.Token).SecondFactor(ctx) // this waits until the node reaches the new leader
		c.Must(err)
		for _, used := range []string{"", code, enrolled.RecoveryCodes[0]} {
			try(n, used, http.StatusUnauthorized)
		}
		try(n, enrolled.RecoveryCodes[1+i], http.StatusOK)
	}

	given, err := admin.BackupCatalog(ctx)
	c.Must(err)
	bundle, err := admin.Support(ctx)
	c.Must(err)
	files, err := zip.NewReader(bytes.NewReader(bundle), int64(len(bundle)))
	c.Must(err)
	for _, f := range files.File {
		r, err := f.Open()
		c.Must(err)
		content, err := io.ReadAll(r)
		c.Must(err)
		given = append(given, content...)
	}
	for _, secret := range append(enrolled.RecoveryCodes, key.Key) {
		if bytes.Contains(given, []byte(secret)) {
			t.Errorf("the backup or the support bundle has %s", secret)
		}
	}
}
