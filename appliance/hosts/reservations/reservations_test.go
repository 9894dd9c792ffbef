package reservations

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/internal/reservation"
)

var (
	nodeA, nodeB = ids.Node{'a'}, ids.Node{'b'}
	volume       = ids.Volume{1}
	groups       = map[byte]uint16{'a': 1, 'b': 2, 'x': 3, 'v': targets.VirtualGroup}
)

// nexusOf reads a path such as "ha1": the initiator iqn.h, the node a or v for the virtual address, and the ISID 1.
func nexusOf(path string) reservation.Nexus {
	return reservation.Nexus{Initiator: reservation.PortName("iqn."+path[:1], iscsi.ISID{5: path[2] - '0'}),
		Port: groups[path[1]]}
}

// reservedBy returns a catalog in which the paths have registered, and the first one has reserved unless kind is 0.
func reservedBy(kind reservation.Type, paths string) *catalog.State {
	var reserved reservation.State

	for i, path := range strings.Fields(paths) {
		key := uint64(path[0])
		reserved, _ = reservation.Apply(reserved,
			reservation.Command{Nexus: nexusOf(path), Action: reservation.Register, ServiceKey: key})

		if i == 0 && kind != 0 {
			reserved, _ = reservation.Apply(reserved,
				reservation.Command{Nexus: nexusOf(path), Action: reservation.Reserve, Key: key, Type: kind})
		}
	}

	return catalogWith(reserved)
}

// catalogWith returns the catalog of the leader a and the follower b, and of the host kvm with the initiator iqn.h.
func catalogWith(reserved reservation.State) *catalog.State {
	st := catalog.Empty()
	st.Leader, st.Epoch = nodeA, 1
	st.Nodes = map[ids.Node]catalog.Node{nodeA: {ID: nodeA, Name: "a", Group: 1},
		nodeB: {ID: nodeB, Name: "b", Group: 2}}
	st.Volumes = map[ids.Volume]catalog.Volume{volume: {ID: volume, Name: "v", LastServed: 1}}
	st.Hosts = map[string]catalog.Host{"kvm": {Name: "kvm", IQNs: []string{"iqn.h"}}}
	st.Reservations = map[ids.Volume]reservation.State{volume: reserved}

	return st
}

// sessionsOf returns a session for each path. With the ISID 0, it is that of a node which reports none.
func sessionsOf(paths string) (all []Session) {
	for path := range strings.FieldsSeq(paths) {
		s := Session{Session: &api.Session{Node: path[1:2]}, At: ids.Node{path[1]}}

		s.Initiator, s.ISID = nexusOf(path).Split()
		if path[2] == '0' {
			s.ISID = ""
		}

		if path[1] == 'v' {
			s.Moving, s.Node, s.At = true, "a", nodeA
		}

		all = append(all, s)
	}

	return all
}

func TestPathCountsUnlessOnlyThePresentOneIsAdmitted(t *testing.T) {
	const shared, single = reservation.WriteExclusiveRegistrants, reservation.WriteExclusive
	const follows, refused, elsewhere = "follows", "refused", "admitted elsewhere"

	readOnly := func(st *catalog.State) *catalog.State {
		st.Maps = map[ids.Volume][]catalog.Mapping{volume: {{Host: "kvm", ReadOnly: true}}}
		return st
	}

	for name, c := range map[string]struct {
		st             *catalog.State
		sessions, want string
	}{
		"no reservation":               {reservedBy(0, ""), "ha1 hb2", follows},
		"a key without a reservation":  {reservedBy(0, "ha1"), "ha1 hb2", follows},
		"a key on each path":           {reservedBy(shared, "ha1 hb2"), "ha1 hb2", follows},
		"one of two sessions has one":  {reservedBy(shared, "ha1 hb3"), "ha1 hb2 hb3", follows},
		"a fenced host":                {reservedBy(shared, "oa1"), "ha1 hb2", follows},
		"a passive host":               {reservedBy(single, "oa1 ha1 hb2"), "ha1 hb2", follows},
		"keys from before a reboot":    {reservedBy(shared, "ha3 hb4"), "ha1 hb2", follows},
		"an older node, with a key":    {reservedBy(shared, "ha1 hb2"), "ha1 hb0", follows},
		"a redirected host, all ports": {reservedBy(shared, "ha1 hb1"), "ha1", follows},
		"a reader that needs no key":   {readOnly(reservedBy(shared, "ha1")), "ha1 hb2", follows},

		"a key is missing":             {reservedBy(shared, "ha1"), "ha1 hb2", refused},
		"another host has the key":     {reservedBy(shared, "oa1 ob2 ha1"), "ha1 hb2", refused},
		"a former session has the key": {reservedBy(shared, "ha1 hb3"), "ha1 hb2", refused},
		"an older node, without a key": {reservedBy(shared, "ha1"), "ha0 hb0", refused},
		"all registrants":              {reservedBy(reservation.ExclusiveAccessAll, "ha1"), "ha1 hb2", refused},
		"only the holder is admitted":  {reservedBy(single, "ha1 hb2"), "ha1 hb2", refused},
		"RESERVE":                      {catalogWith(reservation.State{Exclusive: nexusOf("ha1")}), "ha1 hb2", refused},
		"a redirected host":            {reservedBy(shared, "ha1"), "ha1", refused},
		"a reader that needs a key": {
			readOnly(reservedBy(reservation.ExclusiveAccessRegistrants, "ha1")), "ha1 hb2", refused},

		"only the former server has the key": {reservedBy(shared, "hb2"), "ha1", elsewhere},
		"the holder is the standby path":     {reservedBy(single, "hb2 ha1"), "ha1 hb2", elsewhere},
	} {
		access, got := AccessOf(c.st, volume, nodeA, "kvm", sessionsOf(c.sessions)), follows

		if access.RefusesAt(nodeB) {
			got = refused
		} else if access.IsAdmittedOnlyElsewhere(nodeA) {
			got = elsewhere
		}

		if got != c.want {
			t.Errorf("%s: expected %q for a move from a to b, got %q", name, c.want, got)
		}
	}
}

func TestSilentNodeRefusesOnlyIfItHasNoKeyAtAll(t *testing.T) {
	for keys, want := range map[string]bool{"ha1": true, "ha1 hb2": false, "oa1": false} {
		st := reservedBy(reservation.WriteExclusiveRegistrants, keys)

		if got := AccessOf(st, volume, nodeA, "kvm", sessionsOf("ha1")).RefusesAnyAt(nodeB); got != want {
			t.Errorf("with the keys of %s: expected a refusal: %t, got %t", keys, want, got)
		}
	}
}

func TestCountingJudgesEachHostByItself(t *testing.T) {
	var sessions []api.Session
	for _, s := range sessionsOf("ha1 hb2 hv3 oa1 ob2 pa1 pb2") {
		sessions = append(sessions, *s.Session)
	}

	var got []string
	for _, s := range Counting(reservedBy(reservation.WriteExclusiveRegistrants, "ha1 oa1 ob2"), volume, sessions) {
		got = append(got, fmt.Sprint(s.Initiator[4:], s.Node))
	}
	slices.Sort(got)

	if want := []string{"ha", "oa", "ob", "pa", "pb"}; !slices.Equal(got, want) {
		t.Errorf("expected the sessions %v to count, got %v", want, got)
	}
}

func TestShowNamesHoldersAndRegisteredHosts(t *testing.T) {
	kvm := api.Registration{Initiator: "iqn.h", Host: "kvm", Key: "0x68", Paths: []string{"a", "b"}}
	other := api.Registration{Initiator: "iqn.o", Key: "0x6f", Paths: []string{"removed node", "virtual address"}}
	both := []api.Registration{kvm, other}

	const keys = "ha1 hb2 hb3 ov1 ox2"

	for name, c := range map[string]struct {
		st   *catalog.State
		want *api.Reservation
	}{
		"nothing":   {catalogWith(reservation.State{Seq: 7}), nil},
		"only keys": {reservedBy(0, keys), &api.Reservation{Registered: both}},
		"one holder": {reservedBy(reservation.WriteExclusiveRegistrants, keys),
			&api.Reservation{Type: "write exclusive, registrants only", Holders: []string{"kvm"}, Registered: both}},
		"all hold it": {reservedBy(reservation.ExclusiveAccessAll, keys), &api.Reservation{
			Type: "exclusive access, all registrants", Holders: []string{"iqn.o", "kvm"}, Registered: both}},
		"RESERVE": {catalogWith(reservation.State{Exclusive: nexusOf("ha1")}),
			&api.Reservation{Type: api.ReservationSCSI2, Holders: []string{"kvm"}}},
	} {
		if diff := cmp.Diff(c.want, Show(c.st, volume)); diff != "" {
			t.Errorf("%s: the description differs (-expected +got):\n%s", name, diff)
		}

		isHeld := c.want != nil && c.want.Type != ""
		if held := HeldBy(c.st, []string{"iqn.h"}); (len(held) == 1) != isHeld {
			t.Errorf("%s: expected kvm to hold the volume: %t, got %v", name, isHeld, held)
		}
	}
}
