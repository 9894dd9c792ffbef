package web

import (
	"bufio"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"path/filepath"
	"testing"

	"github.com/pmsapp/pmsapp/systemtest/rig/loop"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

func TestOrdinaryWorkNeedsNoSSH(t *testing.T) {
	t.Parallel()

	o := newOffice(t, testsite.Options{Binary: program.Build(t), Nodes: 1, NFS: true}, 1)
	o.changesFiles()

	o.press("Nodes and pools")
	o.setsUPS()
	o.copiesCatalog()
	o.sendsCatalogWithPassword()
	o.changesVirtualAddress()
}

func (o office) changesVirtualAddress() {
	old := netip.MustParseAddrPort(o.Virtual).Addr()
	set := func(address netip.Addr) {
		o.types("Address", netip.AddrPortFrom(address, netip.MustParseAddrPort(o.Virtual).Port()).String())
		o.closes("Check and set")
		o.sees("Former address", address.String())
	}

	o.tab("Network")
	o.press("Set the virtual address…")
	o.types("Address", netip.MustParseAddrPort(o.Nodes[0].Config.Address.API).Addr().String())
	o.press("Check and set")
	o.sees("own address of node1")
	o.look("virtual-address-form")

	set(old.Prev())
	o.press("Undo the change…")
	o.closes("Undo the change")

	o.press("Set the virtual address…")
	set(old.Next())
	o.reads(o.disk)
	o.look("virtual-address-change")

	o.press("Finish the change…")
	o.meetsHarm("Finish the change", "still use "+old.String())
	o.look("virtual-address-in-use")
	o.declinesHarm()
	o.disk.Close()
	o.until("the host to be gone", `!document.querySelector('main').innerText.includes('Used by')`)
	o.closes("Finish the change")

	got, err := o.Client().VirtualAddress(o.t.Context())
	if got.Address != old.Next().String() || got.Former != "" || !got.Bound {
		o.t.Errorf("got %+v (%v), want only the address %s", got, err, old.Next())
	}
}

// answerAsUPS answers each line as a NUT server whose UPS has mains power.
func answerAsUPS(listener net.Listener) {
	for {
		connection, err := listener.Accept()
		if err != nil {
			return
		}

		go func() {
			defer connection.Close()

			for lines := bufio.NewScanner(connection); lines.Scan(); {
				fmt.Fprintln(connection, `VAR ups ups.status "OL"`)
			}
		}()
	}
}

func (o office) setsUPS() {
	server, err := net.Listen("tcp", "127.0.0.1:0")
	o.Must(err)
	defer server.Close()

	go answerAsUPS(server)

	o.tab("Power")
	o.press("Set the UPS of all nodes…")
	o.types("UPS", "other@"+server.Addr().String())
	o.types("User", "pmsapp")
	o.types("Password", "correct-horse")
	o.press("Try and save")
	o.sees("cannot use other@")
	o.look("ups-form")

	o.types("UPS", "ups@"+server.Addr().String())
	o.types("Seconds for the hosts to shut down first", "2 min")
	o.closes("Try and save")
	o.sees("ups@"+server.Addr().String(), "the cluster shuts down after 2 min")
	o.keepsSecret("correct-horse")
	o.look("ups")

	o.chooses("the UPS of node1", "Remove…")
	o.closes("Remove")
	o.until("the UPS to be gone", `!document.querySelector('main').innerText.includes('ups@')`)
}

func (o office) copiesCatalog() {
	dir := loop.MountExt4(o.t)

	o.tab("Catalog backups")
	o.press("Copy the backups…")
	o.types("Directory", filepath.Join(dir, "unmounted"))
	o.press("Try and save")
	o.sees("no such file or directory")

	o.types("Directory", dir)
	o.closes("Try and save")
	o.sees(dir)
	o.look("catalog-copies")

	o.press("Stop copying…")
	o.closes("Stop copying")
	o.sees("nowhere")
}

func (o office) sendsCatalogWithPassword() {
	const password = "Grüße #?/@:a%41b"

	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, got, _ := r.BasicAuth()
		if got != password {
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	defer server.Close()

	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})

	o.press("Copy the backups…")
	o.types("WebDAV server", server.URL)
	o.types("User", "anna")
	o.types("Password", "wrong")
	o.clicks("asking for a CA", "document.querySelector('dialog[open] [name=own_ca]')")
	o.fills("document.querySelector('dialog[open] [name=ca]')", string(certificate))
	o.press("Try and save")
	o.sees("the user or the password is wrong")
	o.look("catalog-copies-form")

	o.types("Password", password)
	o.closes("Try and save")
	o.sees(server.URL)
	o.keepsSecret(password)
}
