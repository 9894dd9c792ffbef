package cli

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// The list is all that an admin sees with --dry-run or --yes.
func TestListOfForcedVolumesReportsWhatSharesMayLack(t *testing.T) {
	for _, isDone := range []bool{false, true} {
		for _, isShare := range []bool{false, true} {
			text := describeForcedAll(api.ForcedAll{Done: isDone,
				Agreed: []api.AgreedVolume{{Volume: "v", Replica: "node2", Share: isShare}}})

			if strings.Contains(text, "newer files are gone") != isShare {
				t.Errorf("expected a word about files only for a share (%v), got %q", isShare, text)
			}
		}
	}
}
