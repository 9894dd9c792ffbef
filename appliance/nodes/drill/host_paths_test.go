package drill

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// TestAwaitPaths: a drill fails if hosts have lost a path to their storage, and do not get it back before their timer
// expires. A path that they lacked before does not count.
func TestAwaitPaths(t *testing.T) {
	whole := hostPaths{loginWorks: true, status: api.Status{Virtual: "192.0.2.100:3260", Bound: true}}
	fromAfar, withoutPath := hostPaths{status: whole.status}, whole
	withoutPath.status.Alerts = []api.Alert{{Kind: "host-path", Text: "h1 cannot use vm1"}}
	for name, c := range map[string]struct {
		was, is hostPaths
		lasts   time.Duration // after this time all is as it was
		want    string
	}{
		"nothing is lost":                    {whole, whole, time.Hour, ""},
		"the leader has another address":     {whole, fromAfar, time.Hour, "cannot log in at the virtual address"},
		"the address comes late":             {whole, hostPaths{}, 15 * time.Second, ""},
		"the address comes too late":         {whole, hostPaths{}, 17 * time.Second, "cannot log in"},
		"this machine never reaches it":      {fromAfar, fromAfar, time.Hour, ""},
		"only the leader can tell":           {fromAfar, hostPaths{}, time.Hour, "does not have the virtual address"},
		"there is no virtual address":        {hostPaths{}, hostPaths{}, time.Hour, ""},
		"a host has no path to the new node": {whole, withoutPath, time.Hour, "h1 cannot use vm1"},
		"a host had no path before":          {withoutPath, withoutPath, time.Hour, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			got, err := awaitPaths(t.Context(), c.was, 16*time.Second, func() (hostPaths, error) {
				if time.Since(began) >= c.lasts {
					return c.was, nil
				}
				return c.is, nil
			})
			if err != nil || !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
				t.Errorf("%s: %q, %v", name, got, err)
			}
		})
	}
}
