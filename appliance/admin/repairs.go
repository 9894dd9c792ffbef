package admin

import (
	"context"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/health/repair"
	"github.com/pmsapp/pmsapp/appliance/nodes/forcequorum"
)

func (b *Backend) registerRepairs(r *subject.Registry) {
	r.AddCalls(api.Bind(api.GetRepairEndpoint,
		func(ctx context.Context, in api.Input[api.RepairQuery, api.None]) (api.Repair, error) {
			// The order is read first, so that the facts are no older than its end.
			f := repair.Facts{FormsCluster: forcequorum.IsOrdered(b.Config.State),
				Facts: b.Facts(ctx)}
			f.Warnings = b.warnings(f.Facts)

			return repair.Plan(f, in.Name, in.Query)
		}))
}
