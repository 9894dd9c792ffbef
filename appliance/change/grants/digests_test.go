package grants

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// stateWithEachGrant has each kind of owner, with each kind of right that it can have.
func stateWithEachGrant() *catalog.State {
	from := catalog.SourceAddresses{Networks: networks("2001:db8::/64"), Groups: []string{"lab"}}

	clients := stateAfter(func(s *site) {
		s.host.From = from
		s.export = &catalog.Export{Hosts: []catalog.ExportHost{{Name: "ESX2"}}, Initiators: []string{"iqn.c"},
			From: from, CHAPUser: "own", CHAPSecret: []byte("second")}
	})

	st := wholeSetup()
	st.Volumes, st.Exports, st.Maps, st.Shares = clients.Volumes, clients.Exports, clients.Maps, clients.Shares
	st.Users, st.Hosts, st.AddressGroups = clients.Users, clients.Hosts, clients.AddressGroups
	st.Users["pve"] = catalog.User{Name: "pve", Role: "plugin", Prefix: "pve-"}
	st.Repositories[ids.ID{1}] = catalog.Repository{Name: "nas", Address: "sftp://a.example/backups", Node: "node1"}
	st.Repositories[ids.ID{2}] = catalog.Repository{Name: "usb", Address: "/mnt/usb", Node: "node1"}

	return st
}

// Catalogs store these digests, so a line of the file must never change.
func TestRevocationsHaveTheDigestsThatCatalogsStore(t *testing.T) {
	st := stateWithEachGrant()

	names := map[uint64]string{}
	for _, g := range lacking(accessOf(st), nil) {
		names[g.digest()] = g.String()
	}

	var got strings.Builder
	describe := func(list string, digests []uint64) {
		for _, digest := range digests {
			fmt.Fprintf(&got, "%-7s %016x %s\n", list, digest, names[digest])
		}
	}

	record, _ := Revoked(st, &catalog.State{})
	describe("Users", record.Revocations.Users)
	describe("Hosts", record.Revocations.Hosts)
	describe("Volumes", record.Revocations.Volumes)

	want, err := os.ReadFile("testdata/digests.txt")
	if err != nil {
		t.Fatal(err)
	}

	if diff := cmp.Diff(string(want), got.String()); diff != "" {
		t.Errorf("expected the stored digests (-want +got):\n%s", diff)
	}
}
