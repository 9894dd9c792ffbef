package api

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/docgen"
)

// TestReferencePageIsCurrent generates docs/API.md from the table of calls.
func TestReferencePageIsCurrent(t *testing.T) {
	bySubject := map[string][]call{}

	calls := newWorld(t).a.server.calls
	slices.SortFunc(calls, func(a, b call) int {
		return cmp.Or(cmp.Compare(a.url(), b.url()), cmp.Compare(a.method(), b.method()))
	})

	for _, c := range calls {
		_, path, _ := strings.Cut(c.pattern, " /")
		subject, _, _ := strings.Cut(strings.TrimPrefix(path, "v1/"), "/")
		bySubject[subject] = append(bySubject[subject], c)
	}

	var page docgen.Page
	page.Heading(1, "All REST calls")
	page.Paragraph("This page is generated from the table of calls, and gives the role that each one needs. " +
		"`GET /v1/openapi.json` has their bodies and answers, and [REST](REST.md) their rules.")

	for _, subject := range slices.Sorted(maps.Keys(bySubject)) {
		page.Heading(2, "Calls for "+subject)

		for _, c := range bySubject[subject] {
			needs := cmp.Or(c.may.String(), "no token")
			page.Item(fmt.Sprintf("`%s` (%s): %s", c.pattern, needs, docgen.Escape(c.does)))
		}
	}

	page.Check(t, "../../docs/API.md")
}
