package cli

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// TestWhoHasTheVirtualAddress: only the leader can say that nobody has the address.
func TestWhoHasTheVirtualAddress(t *testing.T) {
	for _, c := range []struct {
		status api.Status
		want   string
	}{
		{api.Status{Answered: "a", Leader: "a", Bound: true}, ": a has it."},
		{api.Status{Answered: "a", Leader: "a"}, ": nobody has it."},
		{api.Status{Answered: "b", Leader: "a", BoundUnknown: true}, ": b does not know who has it"},
		{api.Status{Answered: "b", BoundUnknown: true}, ": b does not know who has it"},
	} {
		var out strings.Builder
		c.status.Virtual = "192.0.2.1:3260"
		if showStatus(&out, c.status, true); !strings.Contains(out.String(), c.want) {
			t.Errorf("%+v is shown as\n%s", c.status, &out)
		}
	}
}
