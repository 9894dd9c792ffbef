package luns

import (
	"encoding/json"
	"errors"
	"net/netip"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// TestKeepSecret: an admin can change who may use a volume without knowing its CHAP secret, which then stays the same.
func TestKeepSecret(t *testing.T) {
	const had, other = "the secret there is", "another secret"
	st := catalog.Empty()
	st.Exports = map[ids.Volume]catalog.Export{{}: {CHAPUser: "esx", CHAPSecret: []byte(had)}}
	for _, c := range []struct {
		w    api.NewLUN
		want string
		err  error
	}{
		{api.NewLUN{Change: true, CHAPUser: "esx"}, had, nil},
		{api.NewLUN{Change: true, CHAPUser: "esx", CHAPSecret: other}, other, nil},
		{api.NewLUN{Change: true}, had, nil},
		{api.NewLUN{Change: true, CHAPSecret: other}, other, nil},
		{api.NewLUN{Change: true, NoCHAP: true}, "", nil},
		{api.NewLUN{Change: true, NoCHAP: true, CHAPUser: "esx"}, "", api.ErrInvalid},
		{api.NewLUN{Change: true, CHAPUser: "pve"}, "", api.ErrInvalid},
		{api.NewLUN{CHAPUser: "esx"}, "", api.ErrInvalid},
	} {
		c.w.Initiators = []string{"iqn.2026-11.test:a"}
		e, err := ChangedExport(st, ids.Volume{}, c.w)
		if string(e.CHAPSecret) != c.want || !errors.Is(err, c.err) {
			t.Errorf("%+v: got the secret %q and the error %v, want %q and %v", c.w, string(e.CHAPSecret), err,
				c.want, c.err)
		}
	}
}

func TestExportIsOpenedToEverybodyOnlyOnRequest(t *testing.T) {
	from := catalog.SourceAddresses{Networks: []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}}
	named, chap, near, open, fresh := ids.Volume{1}, ids.Volume{2}, ids.Volume{3}, ids.Volume{4}, ids.Volume{5}
	st := catalog.Empty()
	st.Exports = map[ids.Volume]catalog.Export{named: {Initiators: []string{"iqn.a"}}, near: {From: from}, open: {},
		chap: {CHAPUser: "esx", CHAPSecret: []byte("a secret of twelve")}}

	for name, c := range map[string]struct {
		volume ids.Volume
		call   api.NewLUN
		want   string
	}{
		"new, without a host":     {fresh, api.NewLUN{}, "refused"},
		"new, called a change":    {fresh, api.NewLUN{Change: true, ReadOnly: new(true)}, "refused"},
		"new, for everybody":      {fresh, api.NewLUN{Everybody: true}, "open"},
		"new, from a backup":      {fresh, api.NewLUN{}.AsStored(), "open"},
		"new, for a network":      {fresh, api.NewLUN{Addresses: []string{"192.0.2.0/24"}}, "closed"},
		"a contradiction":         {fresh, api.NewLUN{Everybody: true, Initiators: []string{"iqn.a"}}, "refused"},
		"other paths":             {named, api.NewLUN{Change: true, Paths: "nodes"}, "closed"},
		"everybody for a name":    {named, api.NewLUN{Change: true, Everybody: true}, "open"},
		"the end of CHAP":         {chap, api.NewLUN{Change: true, NoCHAP: true}, "refused"},
		"any name, but with CHAP": {chap, api.NewLUN{Change: true, Everybody: true}, "closed"},
		"any address":             {near, api.NewLUN{Change: true, Addresses: []string{api.AnyAddress}}, "open"},
		"open before":             {open, api.NewLUN{Change: true, Paths: "nodes"}, "open"},
	} {
		e, err := ChangedExport(st, c.volume, c.call)

		got := map[bool]string{true: "open", false: "closed"}[isOpenToAll(e)]
		if errors.Is(err, api.ErrInvalid) {
			got = "refused"
		}

		if got != c.want {
			t.Errorf("%s: expected the export to be %s, but it is %s (%v)", name, c.want, got, err)
		}
	}
}

func TestChangeOfAnExportKeepsWhatItDoesNotName(t *testing.T) {
	st, old := closedDisk()
	old.LUN, old.Paths, old.CHAPUser, old.CHAPSecret = 1, "nodes", "esx", []byte("a secret of twelve")
	st.Exports[old.Volume] = old

	e, err := ChangedExport(st, old.Volume, api.NewLUN{Change: true})
	if err != nil || !sameExport(old, e) {
		t.Errorf("expected the export %+v, got %+v and %v", old, e, err)
	}
}

// TestOnlyAdmitsMore: if an export only admits further hosts, no session has to end. After every other change, the
// sessions end.
func TestOnlyAdmitsMore(t *testing.T) {
	of := func(names ...string) catalog.Export { return catalog.Export{LUN: 1, Initiators: names} }
	chap := of("a", "b")
	chap.CHAPUser, chap.CHAPSecret = "u", []byte("a secret of twelve")
	more := chap
	more.Initiators = []string{"c", "b", "a"}
	for name, c := range map[string]struct {
		old, e catalog.Export
		want   bool
	}{
		"one more":           {of("a"), of("a", "b"), true},
		"open to all":        {of("a"), of(), true},
		"one less":           {of("a", "b"), of("b"), false},
		"not open any more":  {of(), of("a"), false},
		"other credentials":  {of("a"), chap, false},
		"one more with CHAP": {chap, more, true},
	} {
		if got := onlyAdmitsMore(c.old, c.e); got != c.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}

// TestLostInitiators: a request with an empty list of initiators, or null, is distinguished from one that leaves them
// out. Its sender may have lost the names, so it opens no volume.
func TestLostInitiators(t *testing.T) {
	for body, lost := range map[string]bool{
		`{"volume":"v"}`:                        false,
		`{"volume":"v","initiators":["iqn.a"]}`: false,
		`{"volume":"v","initiators":[]}`:        true,
		`{"volume":"v","initiators":null}`:      true,
	} {
		var l api.NewLUN
		if err := json.Unmarshal([]byte(body), &l); err != nil {
			t.Fatal(err)
		}
		if l.Initiators.Lost() != lost {
			t.Errorf("%s: %v", body, !lost)
		}
		st, closed, open := catalog.Empty(), ids.Volume{1}, ids.Volume{2}
		st.Exports = map[ids.Volume]catalog.Export{closed: {Initiators: []string{"iqn.b"}}, open: {}}
		for v, refused := range map[ids.Volume]bool{closed: lost, open: false, {3}: true} {
			if _, err := ChangedExport(st, v, l); len(l.Initiators) == 0 && (err != nil) != refused {
				t.Errorf("%s, volume %v: %v", body, v, err)
			}
		}
		again, err := json.Marshal(api.NewLUN{Volume: "v", Initiators: l.Initiators[:0]})
		if err != nil || strings.Contains(string(again), "initiators") {
			t.Errorf("the command line sends %s: %v", again, err)
		}
	}
	var l api.NewLUN
	if err := json.Unmarshal([]byte(`{"initiators":"iqn.a"}`), &l); err == nil ||
		!strings.Contains(err.Error(), "initiators of type []string") {
		t.Error("a name that is not in a list: ", err)
	}
}

// TestNotExported: if an admin wants to end the export of a volume that is mapped to hosts, the error says how to take
// it from them.
func TestNotExported(t *testing.T) {
	st, v := catalog.Empty(), catalog.Volume{ID: ids.Volume{1}, Name: "v"}
	if err := errNotExported(st, v); !strings.Contains(err.Error(), "v is not exported (pmsapp lun list") {
		t.Error(err)
	}
	st.Maps = map[ids.Volume][]catalog.Mapping{v.ID: {{Host: "h1"}, {Host: "h2"}}}
	if err := errNotExported(st, v); !strings.Contains(err.Error(), "it is a LUN of h1 and h2 (pmsapp lun unmap v h1") {
		t.Error(err)
	}
}

// TestChangeHint: whoever names a further host for an export learns the command that leaves the others their volume.
func TestChangeHint(t *testing.T) {
	of := func(names ...string) catalog.Export { return catalog.Export{Initiators: names} }
	const add = "pmsapp lun export v --add-initiator c"
	for name, c := range map[string]struct {
		old, e catalog.Export
		adds   bool
	}{
		"another host":      {of("a"), of("c"), true},
		"one host more":     {of("a", "b"), of("a", "b", "c"), true},
		"one host less":     {of("a", "b"), of("a"), false},
		"it is open to all": {of(), of("c"), false}, // --add-initiator is refused then
	} {
		got := changeHint("v", c.old, c.e)
		if !strings.HasPrefix(got, "use --change") || strings.HasSuffix(got, add) != c.adds {
			t.Errorf("%s: %s", name, got)
		}
	}
}
