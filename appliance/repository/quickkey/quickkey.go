// Package quickkey makes the repository of a test quick to open. Each opening derives a key from the passphrase, which
// takes half a second on purpose, and tests make hundreds. kopia has a derivation for tests that takes no time. This
// package wraps the keys of a repository anew with that one. The id, the passphrase and all other objects stay.
package quickkey

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/json"
	"os"
	"path/filepath"
	"sync"
	"testing"
)

// The objects that are encrypted with the derived key.
const (
	Format   = "kopia.repository"
	Settings = "kopia.blobcfg"
)

// Convert converts a repository that pmsApp has created. read and write get the names of its objects.
func Convert(t testing.TB, passphrase string, read func(name string) []byte, write func(name string, b []byte)) {
	t.Helper()
	var all map[string]any
	var f struct{ UniqueID, EncryptedBlockFormat []byte }
	stored := read(Format)
	must(t, json.Unmarshal(stored, &all))
	must(t, json.Unmarshal(stored, &f))
	slow, err := pbkdf2.Key(sha256.New, passphrase, f.UniqueID, 600_000, 32)
	must(t, err)
	quick := sha256.Sum256([]byte(passphrase))
	wrapAnew := func(b []byte) []byte {
		from, fromData := cipherOf(t, slow, f.UniqueID)
		to, toData := cipherOf(t, quick[:], f.UniqueID)
		plain, err := from.Open(nil, nil, b, fromData)
		must(t, err)
		return to.Seal(nil, nil, plain, toData)
	}
	all["keyAlgo"], all["encryptedBlockFormat"] = "testing-only-insecure", wrapAnew(f.EncryptedBlockFormat)
	stored, err = json.Marshal(all)
	must(t, err)
	write(Settings, wrapAnew(read(Settings)))
	write(Format, stored)
}

// cipherOf returns the cipher and the additional data with which kopia wraps what a key protects.
func cipherOf(t testing.TB, key, salt []byte) (cipher.AEAD, []byte) {
	own, err := hkdf.Key(sha256.New, key, salt, "AES", 32)
	must(t, err)
	data, err := hkdf.Key(sha256.New, key, salt, "CHECKSUM", 32)
	must(t, err)
	block, err := aes.NewCipher(own)
	must(t, err)
	gcm, err := cipher.NewGCMWithRandomNonce(block)
	must(t, err)
	return gcm, data
}

// InDirectory converts the repository in a directory.
func InDirectory(t testing.TB, dir, passphrase string) {
	t.Helper()
	Convert(t, passphrase, func(name string) []byte {
		b, err := os.ReadFile(filepath.Join(dir, name+".f"))
		must(t, err)
		return b
	}, func(name string, b []byte) { must(t, os.WriteFile(filepath.Join(dir, name+".f"), b, 0o600)) })
}

// Template is an empty repository that is created and converted once for all tests. The zero value is ready.
type Template struct {
	once  sync.Once
	files map[string][]byte
}

// Directory returns a new directory with a copy of the repository. The first call has create make it in a directory.
func (x *Template) Directory(t testing.TB, passphrase string, create func(dir string)) string {
	t.Helper()
	dir := t.TempDir()
	x.once.Do(func() {
		create(dir)
		InDirectory(t, dir, passphrase)
		all, err := os.ReadDir(dir)
		must(t, err)
		x.files = map[string][]byte{}
		for _, e := range all {
			x.files[e.Name()], err = os.ReadFile(filepath.Join(dir, e.Name()))
			must(t, err)
		}
	})
	for name, b := range x.files {
		must(t, os.WriteFile(filepath.Join(dir, name), b, 0o600))
	}
	return dir
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
