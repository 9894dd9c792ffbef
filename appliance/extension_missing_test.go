package appliance

import (
	"errors"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// anyExtension stands for an extension that a node has.
type anyExtension struct{ Standby }

func TestNodeRefusesOnlyACatalogThatUsesAMissingExtension(t *testing.T) {
	withVolume := func(v catalog.Volume) catalog.State {
		return catalog.State{Volumes: map[ids.Volume]catalog.Volume{{1}: v}}
	}
	withPairing := func(p catalog.Pairing) catalog.State { return catalog.State{Pairing: p} }

	const backups, standby, imports = "backups", "the standby site", "imports"
	nodeWithout := map[string]Extensions{
		backups: {Standby: anyExtension{}, Imports: anyExtension{}},
		standby: {Backups: anyExtension{}, Imports: anyExtension{}},
		imports: {Backups: anyExtension{}, Standby: anyExtension{}},
	}

	for _, c := range []struct {
		has   string
		state catalog.State
		uses  string
	}{
		{"a share", withVolume(catalog.Volume{Share: true}), ""},
		{"the staged tree of a clone", withPairing(catalog.Pairing{Tree: &catalog.StagedTree{}}), ""},
		{"a repository", catalog.State{Repositories: map[ids.ID]catalog.Repository{{1}: {}}}, backups},
		{"a restore", withVolume(catalog.Volume{Restoring: &catalog.RestoreState{}}), backups},
		{"an invitation", withPairing(catalog.Pairing{Invitation: &catalog.Invitation{}}), standby},
		{"a primary", withPairing(catalog.Pairing{Primary: &catalog.PrimarySite{}}), standby},
		{"a promotion", withPairing(catalog.Pairing{Promotion: &catalog.Promotion{}}), standby},
		{"a former primary", withPairing(catalog.Pairing{Former: &catalog.FormerPrimary{}}), standby},
		{"an unconfirmed role", withPairing(catalog.Pairing{Unconfirmed: true}), standby},
		{"a recovery point", withPairing(catalog.Pairing{Points: []catalog.RecoveryPoint{{}}}), standby},
		{"a standby volume", withVolume(catalog.Volume{Standby: &catalog.StandbyVolume{}}), standby},
		{"a demoted volume", withVolume(catalog.Volume{Demoted: true}), standby},
		{"an import", withVolume(catalog.Volume{Restoring: &catalog.RestoreState{Import: &catalog.ImportState{}}}),
			imports},
	} {
		for missing, extensions := range nodeWithout {
			err := extensions.checkCatalog(&c.state)

			if want := c.uses == missing; errors.Is(err, errMissingExtension) != want {
				t.Errorf("a node without %s gets %v for a catalog with %s, want a refusal: %v", missing, err, c.has,
					want)
			}
		}
	}
}
