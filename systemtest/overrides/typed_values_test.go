package overrides

import (
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/pmsapp/pmsapp/internal/porttest"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

func TestPasswordOfTheCatalogsServerArrivesAsItWasTyped(t *testing.T) {
	t.Parallel()

	var accepted atomic.Value

	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body) // Unread bytes would reset the connection, which can lose the answer.

		user, password, _ := r.BasicAuth()
		if user != "anna@example.com" || password != accepted.Load() {
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	t.Cleanup(server.Close)

	s, dir := newSite(t, testsite.Options{Nodes: 1, Binary: programPath(t)}), t.TempDir()
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	s.Must(os.WriteFile(dir+"/ca", certificate, 0o600))

	set := "catalog copies set --ca " + dir + "/ca --url"

	for password, worksInURL := range map[string]bool{
		"horseü": false, "horse 1": false, "horse#1": false, "horse?1": false, "horse/1": false, "horse%s": false,
		"horse@1": true, "horse:1": true, "horsea%41b": false, "12#horse": false,
	} {
		accepted.Store(password)
		s.Must(os.WriteFile(dir+"/password", []byte(password+"\n"), 0o600))

		shown := s.Run(set, server.URL, "--user", "anna@example.com", "--password-file", dir+"/password")

		inURL := strings.Replace(server.URL, "//", "//anna%40example.com:"+password+"@", 1)
		if worksInURL {
			shown += s.Run(set, inURL)
		} else {
			shown += s.Refuses("the password", set, inURL)
		}

		shown += s.Run("audit list")
		if strings.Contains(shown, "horse") {
			t.Errorf("got %s, want no part of the password %q", shown, password)
		}
	}

	accepted.Store("aAb") // A URL keeps its meaning.
	s.Run(set, strings.Replace(server.URL, "//", "//anna%40example.com:a%41b@", 1))

	// If the password has a slash, a URL parser takes the part before it for a port.
	closed := porttest.Reserve(t, "127.0.0.1")

	shown := s.Refuses("password", set, "https://"+closed+"/horse@nas.invalid/")
	if strings.Contains(shown, closed) {
		t.Errorf("got %s, want no part of what may be a password", shown)
	}
}

func TestCommandsTakeAddressesAndNamesAsOtherProgramsWriteThem(t *testing.T) {
	t.Parallel()

	const name = "iqn.1993-08.org.debian:01:abc"
	const file = "## Keep it, or iscsid fails.\r\nInitiatorName=" + name + "\r\n"

	s := newSite(t, testsite.Options{Nodes: 1, Binary: programPath(t)})

	s.Run("host add pve1 --address 10.0.0.5:3260,1 --iqn", file)
	s.Run("volume create vm1 --replicas 1 --size", "16 MiB", "--initiator", file)
	s.Run("lun export vm1 --add-initiator", file)
	s.Run("tune set --host", "InitiatorName="+name, "hosts.noop_interval=10 s")
	s.Run("resync limit", "1.5 MiB/s")

	s.awaitOutput("host list", name)
	s.awaitOutput("host list --json", `"10.0.0.5"`)
	s.awaitOutput("resync show", "1.5 MiB/s")

	s.Refuses("not an iSCSI name", "volume create vm2 --replicas 1 --size 16M --initiator",
		"## no name\nGenerateName=yes")
	s.Refuses("A to Z", "volume create Büro --size 16M")
}
