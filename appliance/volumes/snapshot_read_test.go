package volumes

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/volumes/lookup"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/snapshot"
)

// TestOpenWhenServed: a snapshot is opened although its volume is just moving. If the volume stays without a server,
// the caller is told so.
func TestOpenWhenServed(t *testing.T) {
	for away, want := range map[time.Duration]error{0: nil, time.Second: nil, time.Hour: controller.ErrNotServed} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			_, err := OpenWhenServed(t.Context(), func(catalog.Snapshot) (*snapshot.Device, error) {
				if time.Since(began) < away {
					return nil, controller.ErrNotServed
				}
				return &snapshot.Device{}, nil
			}, catalog.Snapshot{})
			if took := time.Since(began); !errors.Is(err, want) || took != min(away, lookup.MoveLimit) {
				t.Errorf("not served for %v: %v after %v", away, err, took)
			}
		})
	}
}
