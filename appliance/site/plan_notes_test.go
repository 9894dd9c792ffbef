package site

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// TestUnencryptedDisks: the plan warns as long as the data of an encrypted site could reach an unencrypted pool.
func TestUnencryptedDisks(t *testing.T) {
	old, p := newPlace(t, 2), newPlace(t, 2)
	expect := func(want string) {
		t.Helper()
		got := p.site().plan(t.Context(), runOf(t, Encode(old.State())), Options{}).UnencryptedWarning
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("the plan says %q", got)
		}
	}
	expect("")
	old.Do(catalog.SetDiskEncryption{Key: "old"})
	expect("first run pmsapp encryption on")
	p.Do(catalog.SetDiskEncryption{Key: "new"})
	expect("still has unencrypted pools")
	for _, n := range p.Nodes {
		p.Do(catalog.SetNodeEncryption{Node: n.Self(), Lock: catalog.NodeEncryption{StateEncrypted: true}})
	}
	expect("")
}
