package admintoken

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// tokenFile deletes a node's copy of the admin token when the token has been replaced (pmsapp admin token --new on
// another node). Without that, people would find a token there that nobody accepts.
//
// The catalog says only which token is valid now, and a node that starts may see old states of the catalog for a
// moment. So a token counts as replaced only if this process has seen a state in which it was valid, and then a later
// state with a different token. A node that was down during the replacement may keep the file.
type tokenFile struct {
	path  string
	index uint64 // the index of the newest catalog state that was seen
	valid []byte // the digest of the admin token in that state
}

// removeIfReplaced deletes the file if s shows that the token in it was replaced.
func (t *tokenFile) removeIfReplaced(s *catalog.State) error {
	if len(s.Admin) != sha256.Size || s.Index <= t.index {
		return nil
	}
	former := t.valid
	t.index, t.valid = s.Index, s.Admin
	if former == nil || bytes.Equal(former, s.Admin) || !t.containsToken(t.path, former) {
		return nil
	}
	// A CLI command on this machine may race with this, and write the new token to the file. So the file is first
	// renamed and checked again. If it no longer contains the old token, it is renamed back.
	aside := t.path + ".ended"
	err := os.Rename(t.path, aside)
	if err == nil && !t.containsToken(aside, former) {
		err = os.Rename(aside, t.path)
	} else if err == nil {
		err = os.Remove(aside)
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("deleting a token that has ended: %w", err)
	}
	return nil
}

// containsToken tells whether a file contains the token with this digest.
func (t *tokenFile) containsToken(path string, digest []byte) bool {
	token, err := api.ReadToken(path)
	sum := sha256.Sum256([]byte(token))
	return err == nil && bytes.Equal(sum[:], digest)
}

// IsIn tells whether the file in a state directory has the admin token with this digest.
func IsIn(state string, digest []byte) bool {
	return new(tokenFile).containsToken(filepath.Join(state, FileName), digest)
}

// StaleCopyRemover returns a function that deletes the admin token in a state directory when it sees that the token was
// replaced. It has to be called regularly with the newest state of the catalog.
func StaleCopyRemover(state string) func(*catalog.State) error {
	return (&tokenFile{path: filepath.Join(state, FileName)}).removeIfReplaced
}
