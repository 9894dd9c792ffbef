package vault

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/internal/recoverykey"
)

// ringName is the file in the encrypted state that has the recovery keys, one on each line.
const (
	ringName = "recovery-keys"
	ringHead = "pmsapp recovery keys 1\n"
)

// Ring has all recovery keys that a node has ever had, because an absent disk may need any of them. The first one is
// for new disks. While the state is plain they are only in memory. The methods are safe for concurrent use.
type Ring struct {
	saving sync.Mutex // held while the keys change
	dir    string     // the encrypted state; empty: there is none
	keys   atomic.Pointer[[]recoverykey.Key]
}

// Attach reads the keys from an encrypted state, and keeps them there from now on.
func (r *Ring) Attach(dir string) error {
	r.saving.Lock()
	defer r.saving.Unlock()
	keys, err := readRing(dir)
	if err == nil {
		r.dir = dir
		r.keys.Store(&keys)
	}
	return err
}

// All returns the keys. The caller does not change the slice.
func (r *Ring) All() []recoverykey.Key {
	if keys := r.keys.Load(); keys != nil {
		return *keys
	}
	return nil
}

// Find returns the key with an ID.
func (r *Ring) Find(id string) (_ recoverykey.Key, found bool) {
	for _, k := range r.All() {
		if string(k.ID()) == id {
			return k, true
		}
	}
	return "", false
}

// Add durably adds keys behind the others.
func (r *Ring) Add(keys ...recoverykey.Key) error { return r.change(nil, keys) }

// Prefer durably makes a key the first one.
func (r *Ring) Prefer(key recoverykey.Key) error { return r.change([]recoverykey.Key{key}, nil) }

func (r *Ring) change(before, behind []recoverykey.Key) error {
	r.saving.Lock()
	defer r.saving.Unlock()
	var keys []recoverykey.Key
	for _, k := range slices.Concat(before, r.All(), behind) {
		if !slices.Contains(keys, k) && !isNoKey(k) {
			keys = append(keys, k)
		}
	}
	if r.dir != "" && !slices.Equal(keys, r.All()) {
		if err := writeRing(r.dir, keys); err != nil {
			return fmt.Errorf("saving the recovery keys: %w", err)
		}
	}
	r.keys.Store(&keys)
	return nil
}

// readRing skips lines that are damaged. The other nodes have those keys.
func readRing(dir string) (keys []recoverykey.Key, err error) {
	b, err := readOwned(dir, ringName)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("reading the recovery keys: %w", err)
	}
	for line := range strings.Lines(string(b)) {
		id, text, _ := strings.Cut(line, " ")
		if k, err := recoverykey.Confirm(text, recoverykey.ID(id)); err == nil {
			keys = append(keys, k)
		}
	}
	return keys, nil
}

func writeRing(dir string, keys []recoverykey.Key) error {
	b := []byte(ringHead)
	for _, k := range keys {
		b = fmt.Appendln(b, k.ID(), string(k))
	}
	return writeOwned(dir, ringName, b)
}

// ForbidDumps keeps the memory of this process and of its children out of core dumps, which lie on a plain disk.
func ForbidDumps() error { return unix.Setrlimit(unix.RLIMIT_CORE, &unix.Rlimit{}) }
