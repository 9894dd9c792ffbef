package api

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http/httptest"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/private"
)

// notFileNames lists the fields that look as if they named a file of a share, by what they name instead.
var notFileNames = map[string]string{
	"a host's paths": "NewHost.Paths NewExport.Paths NewLUN.Paths Host.Paths LUN.Paths SetPaths.Paths " +
		"HostLoss.Path Registration.Paths",
	"a node's disk": "NewPool.Path Pool.Path NodeDisk.Path NodeCatalogCopies.Directory SetCatalogCopies.Directory",
	"our own names": "Remedy.Path HostScript.File Share.Path MountAddress.Path Snapshot.Files SiteObject.Path",
}

// TestEachFileNameIsMarked goes through the requests that reach the event log, and the answers that viewers get.
func TestEachFileNameIsMarked(t *testing.T) {
	suspicious := regexp.MustCompile(`Path|File|Dir|Folder|Temporary`)
	excepted := strings.Fields(strings.Join(slices.Collect(maps.Values(notFileNames)), " "))
	seen := map[reflect.Type]bool{}

	var visit func(reflect.Type, bool)
	visit = func(of reflect.Type, isInMap bool) {
		if of == nil || seen[of] {
			return
		}
		seen[of] = true

		if slices.Contains([]reflect.Kind{reflect.Pointer, reflect.Slice, reflect.Map}, of.Kind()) {
			visit(of.Elem(), isInMap || of.Kind() == reflect.Map)
		}

		for f := range fieldsOf(of) {
			name := of.Name() + "." + f.Name
			isText := strings.TrimLeft(f.Type.String(), "[]*") == "string"

			if isFileName(f) && isInMap {
				t.Errorf("expected %s outside of maps, which hideFileNames does not enter", name)
			}
			if isText && suspicious.MatchString(f.Name) && !isFileName(f) && !slices.Contains(excepted, name) {
				t.Errorf(`expected the tag private:"file" at %s, or its name in notFileNames`, name)
			}

			visit(f.Type, isInMap)
		}
	}

	for _, binding := range allEndpoints() {
		c := binding.call(&Server{})
		if c.may == reader {
			visit(c.answer, false)
		}
		if c.method() != "GET" && len(c.audit) > 0 {
			visit(c.body, false)
			visit(c.query, false)
		}
	}
}

func TestOnlyTheAuditLogGetsFileNames(t *testing.T) {
	var patterns []string

	for _, binding := range allEndpoints() {
		c := binding.call(&Server{})
		for _, key := range c.fileNameKeys() {
			r := httptest.NewRequest(c.method(), "/?"+key+"=secret", nil)
			for _, wildcard := range []string{"name", "volume", "snapshot", "backup"} {
				r.SetPathValue(wildcard, "x")
			}
			body := fmt.Appendf(nil, `{%q:"secret","size":1}`, strings.ToUpper(key))

			got := fmt.Sprint(c.eventEntry(r, body, strings.Clone, c.auditOfShare...))
			if strings.Contains(got, "secret") {
				t.Errorf("%s: expected an event without %s, got %s", c.pattern, key, got)
			}
			if strings.Contains(fmt.Sprint(c.auditEntry(r, body, strings.Clone)), "secret") {
				patterns = append(patterns, c.pattern)
			}
		}
	}

	if patterns = slices.Compact(patterns); len(patterns) != 8 {
		t.Errorf("expected 8 calls whose audit entries name files, got %q", patterns)
	}
}

func TestViewersGetAnswersWithoutFileNames(t *testing.T) {
	volume := Volume{Name: "office", UnreadableData: &UnreadableData{Files: []UnreadableFile{{Path: "/secret"}}}}
	failure := Errorf(ErrConflict, "", "%v", private.Because(ErrInvalid, "%s is lost", private.Path("/secret")))

	for _, role := range []string{"read-only", "operator", "admin", "plugin"} {
		ctx := withCaller(t.Context(), Caller{Role: role})

		for _, answer := range []any{volume, Status{Volumes: []Volume{volume}}, []Share{{Volume: volume}},
			&Share{Usages: []Usage{{Name: "secret"}}}, []ShareLock{{File: "secret"}},
			Snapshot{UnreadableData: volume.UnreadableData}, asError(failure).withFileNamesFor(ctx)} {
			got, _ := json.Marshal(withFileNamesFor(ctx, answer))

			if want := role != "read-only"; strings.Contains(string(got), "secret") != want {
				t.Errorf("%s: expected the name to be shown: %v, got %s", role, want, got)
			}
		}
	}
}
