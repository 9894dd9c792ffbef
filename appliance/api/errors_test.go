package api

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// TestErrorsAreForAnAdmin: the kind of an error and the hint come from the place where the error was made, also after
// other errors have wrapped it. Its text names no Go package.
func TestErrorsAreForAnAdmin(t *testing.T) {
	for _, c := range []struct {
		err  error
		is   *Error
		want string
	}{
		{fmt.Errorf("create the replica on node a: making a replica: %w", peer.ErrNoSpace), ErrConflict,
			"create the replica on node a: making a replica: the pool is full (pmsapp pool list shows the free space)"},
		{fmt.Errorf("making a replica: %w", peer.ErrFileTooLarge), ErrConflict,
			"making a replica: the file system of " +
				"the pool allows no file of that size (on ext4 a volume must be smaller than 16 TiB; for a larger " +
				"one, " +
				"use pools on whole disks or on XFS)"},
		{fmt.Errorf("%w: %w", catalog.ErrRejected, catalog.ErrNameTaken), ErrConflict,
			"the name is in use (choose another name)"},
		{fmt.Errorf("%w: %w", catalog.ErrUnknown, cluster.ErrNotLeader), ErrNoLeader, "the leader has changed: the " +
			"outcome of the proposal is unknown: this node does not lead (repeat the command in a few seconds)"},
		{controller.ErrUnknownVolume, ErrNotFound, "no such volume or replica (pmsapp status and pmsapp volume show " +
			"list what there is)"},
		{fmt.Errorf("size: %w", catalog.ErrInvalid), ErrInvalid, "size: invalid"},
		{fmt.Errorf("%w: the token has expired", cluster.ErrToken), ErrInternal,
			"the join token was refused: the token has expired"},
		{fmt.Errorf("x: %w", Errorf(ErrToken, "", "y")), ErrToken, "y"},
	} {
		if got := asError(c.err); !errors.Is(got, c.is) || got.Status != c.is.Status || got.Error() != c.want {
			t.Errorf("%d %q, want %q", got.Status, got, c.want)
		}
	}
}

// TestFacts: a client learns the reason and the field of an error, however the error was wrapped, and also from a node
// that has passed the call on.
func TestFacts(t *testing.T) {
	size := Errorf(ErrConflict.For(ReasonOverSubscribed).In("size"), "wait", "too large")
	for _, c := range []struct {
		err           error
		reason, field string
	}{
		{fmt.Errorf("%w: vm1: %w", catalog.ErrRejected, catalog.ErrNotServed), ReasonNotServed, ""},
		{fmt.Errorf("%w: it waits", controller.ErrNotServed), ReasonNotServed, ""},
		{Errorf(ErrConflict, "wait", "cloning: %v", catalog.ErrNotServed), ReasonNotServed, ""},
		{NotServed("wait", "vm1"), ReasonNotServed, ""},
		{(&catalog.State{}).Rejected(catalog.ErrNameTaken, nil), ReasonNameTaken, "name"},
		{Errorf(ErrConflict.In("as"), "", "%v", catalog.ErrNameTaken), ReasonNameTaken, "as"},
		{Errorf(size, "", "other words"), ReasonOverSubscribed, "size"},
		{Errorf(ErrConflict, "", "growing: %v", size), ReasonOverSubscribed, "size"},
		{fault.In("replicas", fmt.Errorf("growing: %w", size)), ReasonOverSubscribed, "replicas"},
		{catalog.ErrInUse, "", ""},
	} {
		sent := asError(c.err)
		body, err := json.Marshal(envelope{sent})
		if err != nil {
			t.Fatal(err)
		}
		body = (&Server{}).fittedBody(t.Context(), Reply{Status: sent.Status, Body: body})
		var got *Error
		if !errors.As(decodeError(sent.Status, body), &got) || !errors.Is(got, ErrConflict) ||
			got.Reason != c.reason || got.Field != c.field {
			t.Errorf("%v arrives as %#v, and should have the reason %q and the field %q", c.err, got, c.reason, c.field)
		}
	}
	if ErrConflict.Reason != "" || ErrConflict.Field != "" || size.Field != "size" {
		t.Errorf("shared errors were changed: %#v, %#v", ErrConflict, size)
	}
}

// TestFieldOfRequest: an error names only fields that the call takes.
func TestFieldOfRequest(t *testing.T) {
	for _, c := range []struct {
		body        reflect.Type
		field, want string
	}{
		{reflect.TypeFor[NewVolume](), "size", "size"},
		{reflect.TypeFor[NewVolume](), "chap_secret", "chap_secret"}, // within "export"
		{reflect.TypeFor[OwnPassword](), "password", "password"},     // of an embedded type
		{reflect.TypeFor[Restore](), "size", ""},
		{nil, "name", ""},
	} {
		got := asError(ofRequest(fault.In(c.field, catalog.ErrOverProvisioned), c.body))
		if got.Field != c.want || got.Reason != ReasonOverSubscribed || !errors.Is(got, ErrConflict) {
			t.Errorf("an error about %s in %v becomes %#v", c.field, c.body, got)
		}
	}
	for body, want := range map[string]Error{
		`{"nmae":"x"}`:               {Reason: ReasonUnknownField, Field: "nmae"},
		`{"export":{"chap_user":1}}`: {Field: "chap_user"},
	} {
		got := asError(decode([]byte(body), &NewVolume{}))
		if got.Reason != want.Reason || got.Field != want.Field {
			t.Errorf("%s is refused with %#v", body, got)
		}
	}
}

// TestNamedFieldsExist: each field that the source blames is one that some call takes, or ofRequest would always drop
// it.
func TestNamedFieldsExist(t *testing.T) {
	var types []reflect.Type
	for _, c := range newServer(&fake{}, nil).calls {
		types = append(types, c.query, c.body)
	}
	blames, found := regexp.MustCompile(`\b(?:In|invalidIn|wrong)\("([a-z_]+)"[,)]`), 0
	for _, pattern := range []string{"../*/*.go", "../*/*/*.go", "../../internal/*/*.go"} {
		files, _ := filepath.Glob(pattern) // the pattern is valid
		for _, file := range files {
			if strings.HasSuffix(file, "_test.go") || strings.HasPrefix(file, "../setup/") { // it has its own calls
				continue
			}
			source, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			for _, m := range blames.FindAllStringSubmatch(string(source), -1) {
				found++
				if asError(ofRequest(ErrInvalid.In(m[1]), types...)).Field == "" {
					t.Errorf("%s blames the field %q, which no call takes", file, m[1])
				}
			}
		}
	}
	if found < 80 {
		t.Errorf("only %d errors with a field were found", found)
	}
}

// TestReasonsInManual: docs/REST.md has the table of reasons.
func TestReasonsInManual(t *testing.T) {
	manual, err := os.ReadFile("../../docs/REST.md")
	if err != nil {
		t.Fatal(err)
	}
	table := "| reason | what it means |\n|---|---|\n"
	for _, r := range fault.Reasons() {
		table += fmt.Sprintf("| `%s` | %s |\n", r.Name, r.Means)
	}
	if !strings.Contains(string(manual), table+"\n") {
		t.Errorf("docs/REST.md needs this table:\n%s", table)
	}
}
