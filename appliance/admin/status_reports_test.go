package admin

import (
	"testing"
	"testing/synctest"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func TestStatusNeverReusesReportsFromBeforeAChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var cache reportCache

		st, queries := catalog.Empty(), 0
		ask := func() nodeReports {
			queries++
			return nodeReports{pools: map[ids.Node][]api.Pool{}}
		}
		expect := func(want int, after string) {
			t.Helper()

			if queries != want {
				t.Fatalf("got %d queries after %s, want %d", queries, after, want)
			}
		}

		cache.get(st, ask)
		cache.get(st, ask)
		expect(1, "two statuses")

		cache.invalidate()
		cache.recent(st, ask)
		expect(1, "a change and an estimate")

		cache.get(st, func() nodeReports {
			cache.invalidate()
			return ask()
		})
		expect(2, "a change and a status")

		cache.get(st, ask)
		cache.get(st, ask)
		expect(3, "a change that ended during a query")
	})
}
