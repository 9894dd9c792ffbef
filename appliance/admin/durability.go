package admin

import (
	"context"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// inMemory reads a durability. It returns true for "memory", and false for "disk" or an empty text.
func inMemory(d string) (bool, error) {
	switch d {
	case "", api.Disk:
		return false, nil
	case api.Memory:
		return true, nil
	}
	return false, api.Errorf(api.ErrInvalid.In("durability"), "", "durability: %.20q is neither %s nor %s", d, api.Disk,
		api.Memory)
}

// SetDurability implements api.Backend. If the volume is served, it waits for a moment until hosts can see the change.
func (b *Backend) SetDurability(ctx context.Context, request, name string, w api.NewDurability) (api.Volume, error) {
	v, err := b.volumeNamed(name)
	if err != nil {
		return api.Volume{}, err
	}
	memory, err := inMemory(w.Durability)
	if err == nil && w.Durability == "" {
		err = api.Errorf(api.ErrInvalid.In("durability"), "", "durability: name %s or %s", api.Disk, api.Memory)
	}
	if err != nil {
		return api.Volume{}, err
	}
	if err := b.propose(ctx, catalog.Command{Request: request, Body: catalog.SetDurability{
		Volume: v.ID, Memory: memory}}); err != nil {
		return api.Volume{}, err
	}
	b.awaitDurability(ctx, v.ID, memory)
	return b.show(v.ID)
}

// durabilityLimit is how long SetDurability waits. After that the change goes on in the background.
const durabilityLimit = 5 * time.Second

// awaitDurability waits until the device of a served volume reports the new durability to hosts.
func (b *Backend) awaitDurability(ctx context.Context, id ids.Volume, memory bool) {
	await.Within(ctx, durabilityLimit, func() bool { // after the limit, the answer shows how far it is
		m, served := b.Node.Mirrors()[id]
		return !served || m.Geometry().Volatile == memory
	})
}

func durabilityName(v catalog.Volume) string {
	if v.Memory {
		return api.Memory
	}
	return api.Disk
}
