package guest

import (
	"context"
	_ "embed"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

//go:embed file_server_init.sh
var fileServerInit []byte

// fileServerPackages end with those that the script for Samba would install, because a guest cannot reach Debian.
const fileServerPackages = "netbase,systemd,udev,kmod,iproute2,multipath-tools,smbclient,avahi-utils,user-mode-linux," +
	"open-iscsi,xfsprogs,attr,samba,libnss-extrausers,avahi-daemon,wsdd2"

// fileServerImage returns an image that survives power cuts.
func fileServerImage(t *testing.T) image {
	img := imageWith(t, fileServerPackages)
	root := filepath.Join(t.TempDir(), "root.img")
	sh(t, "cp --sparse=always %s %s; tune2fs -J size=16 %[2]s", img.root, root)
	img.root = root

	return img
}

// fileServer is a guest with systemd, which the script for Samba can set up.
type fileServer struct {
	*nodeMachine
	c *cluster
}

func newFileServer(c *cluster, img image, n int) fileServer {
	s := fileServer{c: c, nodeMachine: &nodeMachine{machine: prepareMachine(c.t, n, fileServerInit), img: img, n: n}}
	sh(c.t, "cp file_server_checks.sh %[1]s/checks.sh; cp file_server_office.sh %[1]s", s.shared)
	switchOn(s.nodeMachine)

	return s
}

// admission returns the flags that admit this guest to a volume.
func (s fileServer) admission() string {
	return " --initiator iqn.2026-11.example:" + s.name + " --address " + s.address
}

// saveScript gives the guest a volume's script as /host/setup.sh.
func (s fileServer) saveScript(volume, kind string) {
	s.t.Helper()

	s.c.Retry("the script of "+volume, func(ctx context.Context) error {
		script, err := s.c.Command(ctx, "host script", volume, "--for", kind).Output()
		if err != nil {
			return err
		}

		_, err = s.try(ctx, "cat >/host/setup.sh <<'END_OF_SCRIPT'\n"+string(script)+"END_OF_SCRIPT", io.Discard)

		return err
	})
}

// setUp runs a volume's script, and returns its output.
func (s fileServer) setUp(volume, kind string, arguments ...string) string {
	s.t.Helper()
	s.saveScript(volume, kind)

	output := s.run(nodeLimit, "sh /host/setup.sh %s || { journalctl -n 40; false; }", strings.Join(arguments, " "))
	if strings.Contains(output, "Warning") {
		s.t.Errorf("expected no warning from the script of %s, got: %s", volume, output)
	}

	return output
}

// check runs steps of file_server_checks.sh. The test goes on after a failure.
func (s fileServer) check(steps ...string) {
	s.t.Helper()

	for _, step := range steps {
		ctx, cancel := context.WithTimeout(s.t.Context(), nodeLimit)
		began := time.Now()

		var output strings.Builder
		_, err := s.try(ctx, "bash /host/checks.sh "+step, &output)
		cancel()

		if err != nil {
			s.t.Errorf("%s: %v\n%s", s.name, err, output.String())
		}

		s.t.Logf("%s took %v", step, time.Since(began).Round(time.Second))
	}
}

// smb runs smbclient as anna in her home folder.
func (s fileServer) smb(commands string) {
	s.t.Helper()
	s.check("works smb anna anna '" + commands + "'")
}

func (s fileServer) awaitSamba() {
	s.t.Helper()
	s.run(nodeLimit, "until systemctl is-active --quiet smbd; do sleep 1; done")
}

// shutDown ends the guest in an orderly way.
func (s fileServer) shutDown() {
	s.t.Helper()
	s.mayEnd()
	s.run(nodeLimit, "systemd-run --on-active=1 --timer-property=AccuracySec=1 systemctl start poweroff.target")

	select {
	case <-s.ended:
	case <-time.After(nodeLimit):
		s.t.Fatalf("expected %s to shut down, but it still runs", s.name)
	}

	switchOff(s.nodeMachine)
}

// notify tells a script in the guest that something has happened. The script waits for the empty file /host/NAME, which
// appears in the directory that the guest shares with the test.
func (s fileServer) notify(name string) {
	testsite.Must(s.t, os.WriteFile(filepath.Join(s.shared, name), nil, 0o644))
}

// expectInExplorer asks for the guest's name as Windows does: with a probe of WS-Discovery, and then by HTTP.
func (s fileServer) expectInExplorer(name string) {
	s.t.Helper()

	message := func(action, body string) string {
		return `<?xml version="1.0" encoding="utf-8"?><soap:Envelope><soap:Header><wsa:Action>` +
			"http://schemas.xmlsoap.org/ws/" + action + "</wsa:Action><wsa:MessageID>urn:uuid:1</wsa:MessageID>" +
			"</soap:Header><soap:Body>" + body + "</soap:Body></soap:Envelope>"
	}

	// wsdd2 opens its port, 0x0E76, only after systemd has reported its start.
	s.wait("wsdd2 to listen", nodeLimit, "grep -q ':0E76 ' /proc/net/udp && grep -q ':0E76 ' /proc/net/tcp")

	conn, err := net.Dial("udp", s.address+":3702")
	testsite.Must(s.t, err)
	defer conn.Close()

	testsite.Must(s.t, conn.SetDeadline(time.Now().Add(time.Minute)))
	_, err = io.WriteString(conn, message("2005/04/discovery/Probe",
		"<wsd:Probe><wsd:Types>wsdp:Device</wsd:Types></wsd:Probe>"))
	testsite.Must(s.t, err)

	match := make([]byte, 8192)
	n, err := conn.Read(match)
	found := regexp.MustCompile(`XAddrs>http://[^/]*(/[^<]*)`).FindSubmatch(match[:n])
	if found == nil {
		s.t.Errorf("expected an address in the answer to a probe, got %q and the error %v", match[:n], err)
		return
	}

	answer, err := http.Post("http://"+s.address+":3702"+string(found[1]), "application/soap+xml",
		strings.NewReader(message("2004/09/transfer/Get", "")))
	testsite.Must(s.t, err)
	defer answer.Body.Close()

	description, err := io.ReadAll(answer.Body)
	if !strings.Contains(string(description), "Computer>"+name+"/") {
		s.t.Errorf("expected the computer %s, got %s and the error %v", name, description, err)
	}
}
