package web

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

const (
	hostIQN    = "iqn.2026-11.test:host"
	chapSecret = "never-on-the-page"
)

// copiedFacts has what the buttons of one connection have copied, by the labels of their rows.
type copiedFacts map[string][]string

// TestHostsConnectWithWhatThePageCopies tries each way of exporting, in a browser that denies the clipboard API.
func TestHostsConnectWithWhatThePageCopies(t *testing.T) {
	t.Parallel()

	o := newOffice(t, testsite.Options{Nodes: 3, Witness: true, NFS: true}, 2)
	o.disk.Close()
	o.denyClipboard()

	o.goesTo("#/volumes/vm1")
	o.readsGuestData(o.copies(1)[0], hostIQN)

	o.connectsAtHomeAddress()
	o.connectsToSnapshot()
	o.connectsWithCHAP()
	o.connectsMappedHosts()
	o.mountsShare()
}

// denyClipboard makes the clipboard API fail, and notes what the browser copies in another way.
func (b *browser) denyClipboard() {
	b.until("denying the clipboard", `(navigator.clipboard.writeText = () => Promise.reject(new Error('denied')),
		document.addEventListener('copy', () => window.copiedText = getSelection().toString()), true)`)
}

// copies waits until the page shows so many connections, and presses all their buttons.
func (b *browser) copies(connections int) (all []copiedFacts) {
	b.t.Helper()

	const shown = `(document.querySelector('dialog[open]') ?? document).querySelectorAll('.connection')`
	b.until("the connections", shown+`.length === %d`, connections)

	for i := range connections {
		connection := fmt.Sprintf("%s[%d]", shown, i)
		values := copiedFacts{}

		for row, label := range b.list(`[...` + connection + `.querySelectorAll('dt')].map(e => e.innerText)`) {
			const code = `%s.querySelectorAll('code')[%d]`

			b.until("an empty clipboard", `(window.copiedText = '', true)`)
			b.clicks("copying "+label, code+`.nextSibling`, connection, row)
			b.until("a copy of "+label, `window.copiedText === `+code+`.innerText`, connection, row)
			values[label] = append(values[label], b.list(`[window.copiedText]`)...)
		}

		all = append(all, values)
	}

	return all
}

// readsGuestData logs in with nothing but the copied values, the host's own name, and its secret.
func (o office) readsGuestData(c copiedFacts, iqn string) {
	o.t.Helper()

	lun, err := strconv.Atoi(c["LUN"][0])
	o.Must(err)

	cfg := initiator.DiskConfig{Portals: c["Portal"], Target: c["Target"][0], LUN: lun, Initiator: iqn,
		Log: slog.New(slog.DiscardHandler)}
	if user := c["CHAP user"]; user != nil {
		cfg.Own = iscsi.Credentials{Name: user[0], Secret: []byte(chapSecret)}
	}

	ctx, cancel := context.WithTimeout(o.Ctx, wait)
	defer cancel()

	disk, err := initiator.OpenDisk(ctx, cfg)
	o.Must(err)
	defer disk.Close()

	got := make([]byte, 4096)
	o.Must(disk.ReadAt(ctx, got, 0))
	if !bytes.HasPrefix(guestData(), got) {
		o.t.Errorf("with %v the host reads %.32q, want the guest's data", c, got)
	}
}

func (o office) connectsAtHomeAddress() {
	home := netip.MustParseAddrPort(o.Virtual).Addr().Next()
	o.Insist("home-address add node1 " + home.String())
	o.sees("Home address")
	o.look("connection")

	c := o.copies(1)[0]
	c["Portal"] = c["Home address"]
	o.readsGuestData(c, hostIQN)
}

func (o office) connectsToSnapshot() {
	o.Insist("snapshot create vm1 --name monday")
	o.tab("Snapshots")
	o.chooses("monday", "Export…")
	o.press("Export")
	o.sees("monday is exported")

	c := o.copies(1)[0]
	if !strings.Contains(c["Target"][0], "monday") {
		o.t.Errorf("got the target %s, want that of the snapshot", c["Target"][0])
	}

	o.readsGuestData(c, hostIQN)
	o.look("connection of a snapshot")
	o.closes("Stop export")
}

func (o office) connectsWithCHAP() {
	for _, paths := range []string{"redirect", "nodes"} {
		o.Export(api.NewLUN{Volume: "vm1", Initiators: []string{hostIQN}, CHAPUser: "esx", CHAPSecret: chapSecret,
			Paths: paths, Change: true})
		o.goesTo("#/volumes/vm1")
		o.sees("CHAP user", "(node1)", "(node2)")
		o.readsGuestData(o.copies(1)[0], hostIQN)
	}

	o.sees("Log in at all these portals, with multipath.")
	o.until("a page without the secret", `!document.body.innerHTML.includes(%q)`, chapSecret)
}

func (o office) connectsMappedHosts() {
	o.Insist("lun unexport vm1 --yes")

	for i, lun := range []int{3, 3, 300} {
		o.Insist(fmt.Sprintf("host add esx%d --iqn iqn.2026-11.test:esx%[1]d", i+1))
		o.Insist(fmt.Sprintf("lun map vm1 esx%d --lun %d", i+1, lun))
	}

	o.goesTo("#/volumes/vm1")
	o.sees("For esx1 and esx2", "For esx3")
	o.look("connections of mapped hosts")

	all := o.copies(2)
	o.readsGuestData(all[0], "iqn.2026-11.test:esx2")
	o.readsGuestData(all[1], "iqn.2026-11.test:esx3")
}

func (o office) mountsShare() {
	o.Insist("share create office --size 64M")
	o.Insist("share export office --insecure --client 127.0.0.0/8")
	o.goesTo("#/shares/office")

	c := o.copies(1)[0]
	o.look("connection of a share")

	server, path, _ := strings.Cut(c["Mount address"][0], ":")
	port := regexp.MustCompile(`mountport=(\d+)`).FindStringSubmatch(c["Options for Linux"][0])
	if server != c["Server"][0] || path != c["Path"][0] || port == nil {
		o.t.Fatalf("got %v, want a mount address made of the server and the path, and a port among the options", c)
	}

	client := nfsclient.New(nfsclient.Dial(net.JoinHostPort(server, port[1])))
	defer client.Close()

	_, _, err := client.Mount(o.Ctx, path)
	o.Must(err)
}
