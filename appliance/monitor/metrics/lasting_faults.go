package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health"
)

// This file has the metrics of unreadable data, of repairs, and of credentials that expire.

var (
	volumeUnreadable    = desc("volume_unreadable_bytes", "Bytes of a volume that no replica can read.", "volume")
	snapshotsUnreadable = desc("volume_snapshots_unreadable_bytes", "Bytes that no replica can read, over all "+
		"snapshots of a volume.", "volume")
	lossUnaccepted = desc("volume_unaccepted_loss_bytes", "Unreadable bytes of a volume and its snapshots whose loss "+
		"no admin has accepted.", "volume")

	poolRepaired = desc("pool_repaired_bytes_total", "Corrupt bytes of a pool that were repaired.", "node", "pool")
	poolFailing  = desc("pool_failing", "Whether a pool keeps needing repairs.", "node", "pool")

	credentialEnd = desc("credential_expiry_timestamp_seconds", "When a token or a certificate that is in use "+
		"expires.", "kind", "name")
	credentialExpiring = desc("credential_expiring", "Whether a token or a certificate that is in use has expired, "+
		"or soon will.", "kind", "name")
)

func collectUnreadable(gauge gauges, v api.Volume) {
	var live, inSnapshots, unaccepted int64
	if u := v.UnreadableData; u != nil {
		live, unaccepted = u.Bytes, u.Unaccepted
	}

	for _, x := range v.UnreadableSnapshots {
		inSnapshots += x.Bytes
		unaccepted += x.Unaccepted
	}

	gauge(volumeUnreadable, float64(live), v.Name)
	gauge(snapshotsUnreadable, float64(inSnapshots), v.Name)
	gauge(lossUnaccepted, float64(unaccepted), v.Name)
}

func collectRepairs(out chan<- prometheus.Metric, gauge gauges, nodes []api.Node) {
	for _, n := range nodes {
		for _, p := range n.Pools {
			out <- prometheus.MustNewConstMetric(poolRepaired, prometheus.CounterValue, float64(p.RepairedBytes),
				n.Name, p.Path)
			gauge(poolFailing, boolValue(p.Failing), n.Name, p.Path)
		}
	}
}

func collectCredentials(gauge gauges, all []health.Credential, now time.Time) {
	for _, c := range all {
		gauge(credentialEnd, float64(c.Expires.Unix()), string(c.Kind), c.Name)
		gauge(credentialExpiring, boolValue(c.IsExpiring(now)), string(c.Kind), c.Name)
	}
}
