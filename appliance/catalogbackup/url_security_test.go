package catalogbackup

import (
	"net/url"
	"testing"
)

// TestRisks: backups that are sent without encryption, and passwords that every user can read, are reported. An
// address without these problems is not.
func TestRisks(t *testing.T) {
	for address, c := range map[string]struct{ open, readable bool }{
		"https://backup.lan/pmsapp/":                 {},
		"https://user:password@backup.lan/pmsapp/":   {readable: true},
		"https://user@backup.lan/pmsapp/":            {},
		"http://backup.lan/pmsapp/":                  {open: true},
		"http://user:password@backup.lan:80/pmsapp/": {open: true, readable: true},
	} {
		u, err := url.Parse(address)
		if err != nil {
			t.Fatal(err)
		}
		if got := InsecureServer(u); (got != "") != c.open {
			t.Errorf("%s: %q", address, got)
		}
		if IsPasswordReadable(u, 0o644) != c.readable || IsPasswordReadable(u, 0o640) {
			t.Errorf("%s: who can read its password?", address)
		}
	}
	if InsecureServer(nil) != "" || IsPasswordReadable(nil, 0o644) {
		t.Error("there is no address")
	}
}
