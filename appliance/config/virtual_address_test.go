package config

import (
	"fmt"
	"testing"
)

// TestFormerVirtual: the former virtual address has the port of the new one, and is nothing without it.
func TestFormerVirtual(t *testing.T) {
	for text, want := range map[string]string{
		"portal = '192.0.2.2:3261'\nformer = '192.0.2.1'": "[192.0.2.2:3261 192.0.2.1:3261]",
		"portal = '192.0.2.2'":                            "[192.0.2.2:3260]",
		"portal = '192.0.2.2'\nformer = '192.0.2.2'":      "refused",
		"portal = '192.0.2.2'\nformer = '192.0.2.1:3260'": "[192.0.2.2:3260 192.0.2.1:3260]",
		"portal = '192.0.2.2'\nformer = '192.0.2.1:3261'": "refused",
		"former = '192.0.2.1'":                            "refused",
	} {
		c, err := Parse("[virtual]\n" + text)
		got := fmt.Sprint(c.Virtual.Portals())
		if err != nil {
			got = "refused"
		}
		if got != want {
			t.Errorf("%q: %s, %v", text, got, err)
		}
	}
}
