package admin

import (
	"strings"
	"testing"
)

// want checks that there is one warning for each part, in this order, and that it contains the part.
func want(t *testing.T, what string, got []string, parts ...string) {
	t.Helper()
	ok := len(got) == len(parts)
	for i := range parts {
		ok = ok && strings.Contains(got[i], parts[i])
	}
	if !ok {
		t.Errorf("%s: %q, and it should be about %q", what, got, parts)
	}
}
