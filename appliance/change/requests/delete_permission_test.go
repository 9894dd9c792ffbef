package requests

import (
	"errors"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
)

// TestMayLose: only callers who may delete for good can make a change that leads to fewer backups.
func TestMayLose(t *testing.T) {
	for role, isRefused := range map[string]bool{"admin": false, "operator": true, "plugin": true} {
		who, strict := api.Caller{Name: "token x", Role: role}, catalog.PermissionRules{AdminsPurge: true}
		err := mayLose(who, strict, []catalog.BackupReduction{{Case: event.Paused}})
		if errors.Is(err, api.ErrRole) != isRefused {
			t.Errorf("%s: %v", role, err)
		}
		if err := errors.Join(mayLose(who, catalog.PermissionRules{}, []catalog.BackupReduction{{Case: event.Paused}}),
			mayLose(who, strict, []catalog.BackupReduction{{Case: event.NotTaken, Incidental: true}})); err != nil {
			t.Errorf("%s: %v", role, err)
		}
	}
}
