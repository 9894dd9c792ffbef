package nodes

import (
	"strings"
	"testing"
)

func TestOnlyTheNodeWithTheAdminTokenNeedsAChoice(t *testing.T) {
	for name, c := range map[string]struct {
		recorded []string
		answers  map[string]bool
		want     string
	}{
		"it says so":                    {nil, map[string]bool{"a": true}, "a has"},
		"it is dead, and had the token": {[]string{"a"}, map[string]bool{"b": true}, "a has"},
		"it is dead, and nobody has it": {nil, map[string]bool{"b": false}, "a may have"},
		"its file was deleted":          {[]string{"a"}, map[string]bool{"a": false}, ""},
		"it is dead, and b has it":      {nil, map[string]bool{"b": true}, ""},
		"both are dead, and b had it":   {[]string{"b"}, nil, ""},
	} {
		err := checkAdminTokenStays("a", c.recorded, c.answers)
		if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: expected the refusal %q, got %v", name, c.want, err)
		}
	}
}
