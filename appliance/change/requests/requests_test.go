package requests

import (
	"errors"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// TestRequestID: a repeated call is recognized by its key, and another call with the same key is refused.
func TestRequestID(t *testing.T) {
	const key, digest, other = "0123456789abcdef", "AAAAAAAAAAAAAAAA", "BBBBBBBBBBBBBBBB"
	for name, c := range map[string]struct {
		had     []string
		mark    string
		id      string
		again   bool
		refused bool
	}{
		"new":                     {nil, digest, key + "\n" + digest, false, false},
		"repeated":                {[]string{key + "\n" + digest}, digest, key + "\n" + digest, true, false},
		"another call":            {[]string{key + "\n" + digest}, other, "", false, true},
		"another key":             {[]string{key + "f\n" + digest}, other, key + "\n" + other, false, false},
		"not by a call":           {nil, "", key, false, false},
		"stored without a digest": {[]string{key}, digest, key, true, false},
		"a record of what it is about": {[]string{Step(key, "means vm1") + "/" + ids.ID{1}.String()}, digest,
			key + "\n" + digest, false, false},
	} {
		st := &catalog.State{}
		for _, id := range c.had {
			st.Requests = append(st.Requests, catalog.Request{ID: id})
		}
		id, again, err := requestID(knownRequests(st, ""), key, c.mark)
		if id != c.id || again != c.again || errors.Is(err, api.ErrConflict) != c.refused {
			t.Errorf("%s: %q, %v, %v", name, id, again, err)
		}
	}
	longest := Step(strings.Repeat("k", 64), "export")
	id, _, _ := requestID(knownRequests(&catalog.State{}, ""), longest, digest)
	entry, err := catalog.Encode(catalog.Command{Request: id, Body: catalog.AddEvents{}})
	if err == nil {
		_, _, err = catalog.Apply(&catalog.State{}, 1, entry)
	}
	if err != nil {
		t.Error(err)
	}
	if _, err := ids.Parse(id[len(longest)+1:]); err == nil {
		t.Error("a command's id ends with an id, like a record of what a call means")
	}
}
