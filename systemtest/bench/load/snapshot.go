package load

import (
	"context"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
)

// HourlySnapshot is the snapshot that the default schedule gives to a volume. A benchmark cannot wait for the full
// hour, and older versions have no such schedule.
type HourlySnapshot struct {
	Cluster *local.Cluster
	Volume  string

	exists bool
}

// Renew replaces the snapshot by a new one, so that the next writes are the first ones after a snapshot.
func (s *HourlySnapshot) Renew(ctx context.Context) error {
	const name = "hourly"

	if s.exists {
		if err := s.Cluster.Client().DeleteSnapshot(ctx, s.Volume, name); err != nil {
			return err
		}
	}

	_, err := s.Cluster.Client().CreateSnapshots(ctx, api.NewSnapshot{Volumes: []string{s.Volume}, Name: name})
	s.exists = err == nil

	return err
}
