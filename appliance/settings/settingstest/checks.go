// Package settingstest has what the tests of package settings share with those of its users.
package settingstest

import (
	"context"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/input"
)

// Checks implements settings.Checks. Each node may serve each volume, and there are pools of each class.
type Checks struct{ State func() *catalog.State }

// Named finds a node by its name.
func (c Checks) Named(name string) (catalog.Node, error) {
	n, ok := c.State().NodeNamed(name)
	if !ok {
		return n, api.ErrNotFound
	}
	return n, nil
}

// MayServe refuses nothing.
func (Checks) MayServe(*catalog.State, catalog.Volume, catalog.Node) error { return nil }

// ClassFor accepts any name of a class, and leaves its validation to the catalog.
func (Checks) ClassFor(_ context.Context, word string, _ int) (string, error) {
	if word == api.AnyClass {
		return "", nil
	}
	return word, nil
}

// MayTune refuses any profile other than proxmox, and timeouts that are out of range.
func (Checks) MayTune(_ context.Context, s api.SetTunables) error {
	if s.Profile != "" && s.Profile != "proxmox" {
		return api.ErrNotFound
	}
	for _, t := range config.Tunable() {
		if v, err := input.Duration(s.Set[t.Key]); err == nil && !t.Allows(v) {
			return api.ErrInvalid
		}
	}
	return nil
}
