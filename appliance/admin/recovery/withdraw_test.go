package recovery

import (
	"errors"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/admin/luns"
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// TestLockOutClients: if the sessions of one host cannot be ended now, the withdrawal is refused, and the other hosts
// can log in again.
func TestLockOutClients(t *testing.T) {
	b := &Backend{LUNs: luns.New(luns.Config{Targets: targets.New(targets.Config{})})}
	busy, err := b.LUNs.Targets.CloseHost(t.Context(), "busy")
	if err != nil {
		t.Fatal(err)
	}
	v := catalog.Volume{ID: ids.Volume{1}, Name: "v"}
	st := &catalog.State{Maps: map[ids.Volume][]catalog.Mapping{v.ID: {{Host: "free", LUN: 1}, {Host: "busy", LUN: 1}}}}
	if undo, err := b.lockOutClients(t.Context(), st, v); !errors.Is(err, api.ErrBusy) || undo != nil {
		t.Fatal(err)
	}
	busy()
	undo, err := b.lockOutClients(t.Context(), st, v) // works only if the first attempt has let the other host in again
	if err != nil {
		t.Fatal(err)
	}
	undo()
}
