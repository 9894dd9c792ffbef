package repository

import (
	"errors"
	"maps"
	"slices"
	"testing"

	"github.com/kopia/kopia/repo/blob"
	"github.com/kopia/kopia/repo/format"
)

// TestSalvage damages each object of the index, and each pack with lists or manifests, in turn. A damaged index loses
// nothing, and a damaged pack only what is in it. A reader changes nothing, and a writer stops.
func TestSalvage(t *testing.T) {
	r, p := inMemory(t)
	ctx, m := t.Context(), newModel(2*minPiece)
	snapshots := map[string]*model{}
	for i, base := 0, ""; i < 3; i++ {
		noError(t, r.SaveToken(ctx, Token{Number: uint64(i + 1)}))
		m.fill(int64(i%2)*minPiece, minPiece, uint64(100*(i+1)))
		s, b := backUp(t, r, m, base)
		snapshots[b.ID], base = s, b.ID
	}
	open := func(c Config) (*Repository, error) {
		c.Passphrase, c.Cache = testPassphrase, t.TempDir()
		s := newStore(p, c, Hooks{})
		s.now = p.now
		return openIn(ctx, s, c, false)
	}
	p.intercept(func(op string, id blob.ID, effect func() error) error {
		if op == "put" || op == "remove" {
			t.Errorf("%s %s", op, id)
		}
		return effect()
	})
	missed := 0
	for _, id := range slices.Sorted(maps.Keys(p.objects)) {
		if !isCached(id) && id != format.KopiaBlobCfgBlobID {
			continue
		}
		sound := p.objects[id]
		p.locked(func() { p.objects[id] = memoryObject{make([]byte, len(sound.b)), sound.at} })
		reader, err := open(Config{ReadOnly: true})
		noError(t, err)
		all, err := reader.List(ctx)
		if noError(t, err); len(all) < 2 || len(all) == 2 && !reader.Lacks() || !isPack(id) && reader.Lacks() {
			t.Fatalf("without %s it lists %d backups, and Lacks is %v", id, len(all), reader.Lacks())
		}
		missed += 3 - len(all)
		for _, b := range all {
			if !isPack(id) || reader.Lacks() { // the other packs have lists, which TestDamage is about
				restores(t, reader, b.ID, snapshots[b.ID])
			}
		}
		wantError(t, reader.Delete(ctx, all[0].ID), ErrReadOnly)
		if !isPack(id) || reader.Lacks() {
			if _, err := open(Config{}); !errors.Is(err, ErrBadIndex) {
				t.Errorf("a writer without %s: %v", id, err)
			}
		}
		noError(t, reader.Close())
		p.locked(func() { p.objects[id] = sound })
	}
	if missed != 3 {
		t.Errorf("%d backups were missing, want each one once", missed)
	}
}
