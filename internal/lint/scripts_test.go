package lint

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// allowedBreaks has the marks of the only kinds of changes that may break a script (docs/adr/old-scripts.md).
var allowedBreaks = []string{"**Corrected result:** ", "**Closed way in:** "}

// notUndone has the digests of the items that are of neither kind. The list is closed: it gets no entry, and its items
// get no sentence.
var notUndone = []string{
	"1a3a540300c9a184", // 0.3.0: words, order and columns
	"6de21bf46e6d771f", // 0.3.0: node replace, --yes, cluster wait and promised
	"a066376f558dbef0", // 0.3.0: Proxmox 8.4 and ports
	"2a97a5eae73b1521", // 0.2.0: --yes and exit status
	"7e1e912b97362c55", // 0.2.0: the Go client
}

// forbiddenBreaks returns the items of a changelog that can break scripts, and have no right to.
func forbiddenBreaks(changelog string) (all []string) {
	for _, section := range strings.Split(changelog, "\n### Changes that can break scripts")[1:] {
		section, _, _ = strings.Cut(section, "\n#")
		for item := range strings.SplitSeq(section, "\n- ") {
			item = strings.Join(strings.Fields(item), " ")
			isAllowed := slices.ContainsFunc(allowedBreaks, func(m string) bool { return strings.HasPrefix(item, m) })
			digest := fmt.Sprintf("%.8x", sha256.Sum256([]byte(item)))
			if item != "" && !isAllowed && !slices.Contains(notUndone, digest) {
				all = append(all, item)
			}
		}
	}
	return all
}

// TestBreaksOfScripts: the changelog gains only breaks that correct a wrong result or close a way in.
func TestBreaksOfScripts(t *testing.T) {
	changelog := read(t, "CHANGELOG.md")
	for _, item := range forbiddenBreaks(changelog) {
		t.Errorf("this is marked as none of %q; give the new behaviour a flag or a command of its own: %s",
			allowedBreaks, item)
	}
	const heading, frozen = "can break scripts\n", "**Not undone:** "
	for _, change := range [][2]string{
		{heading, heading + "- `top` sorts by name.\n"},
		{heading, heading + "- " + frozen + "`top` sorts by name.\n"},
		{heading, heading + "`top` sorts by name.\n"},
		{frozen, frozen + "`top` sorts by name. "},
	} {
		if len(forbiddenBreaks(strings.Replace(changelog, change[0], change[1], 1))) == 0 {
			t.Errorf("%q is not noticed", change[1])
		}
	}
}
