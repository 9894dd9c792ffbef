package web

import (
	"path/filepath"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

func TestSettingsOfARestoredRepositoryAskForItsPassphrase(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts daemons and a browser")
	}

	s := testsite.New(t, testsite.Options{Nodes: 1})
	added, err := s.Client().AddRepository(s.Ctx, api.NewRepository{Name: "usb", Address: t.TempDir()})
	s.Must(err)

	backup := filepath.Join(t.TempDir(), "catalog")
	s.Run("catalog backup", backup)
	s.Must(s.Kill(0))
	s.Must(s.LoseState(0))
	s.Must(s.Restore(s.Ctx, backup))

	b := open(t)
	b.logIn(s.Cluster, 0)
	b.sees("needs its passphrase")

	b.goesTo("#/backups/usb")
	b.chooses("usb", "Change the settings…")
	b.types("Passphrase", added.Sheet.Passphrase)
	b.look("passphrase of a restored repository")
	b.closes("Save")

	s.AwaitStatus("the repository to have its passphrase", func(status api.Status) bool {
		return !testsite.HasAlert(status, "repository") && !testsite.HasAlert(status, "protection-reduced")
	})
}
