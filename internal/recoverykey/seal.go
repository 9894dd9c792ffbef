package recoverykey

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha256"
	"errors"
	"fmt"
)

// A sealed file has these parts. The three lines are authenticated, but not encrypted.
//
//	"pmsapp sealed 1\n"
//	the key's ID, "\n"
//	a note, "\n"
//	AES-256-GCM: a nonce of 12 bytes, the content, a tag of 16 bytes
//	the SHA-256 of all that, by which somebody without the key can tell that the file is whole
const sealedHead = "pmsapp sealed 1\n"

// ErrCorrupt is returned for a sealed file that was truncated or changed.
var ErrCorrupt = errors.New("the sealed file is corrupt: use another copy")

// Sealed is a parsed file whose content is encrypted with a recovery key. The key's ID and the note can be read without
// the key.
type Sealed struct {
	Key        ID
	Note       []byte
	head, body []byte
}

func (k Key) aead() cipher.AEAD {
	c, _ := aes.NewCipher(k.derive("catalog")) // Both fail only for other sizes of keys and blocks.
	gcm, _ := cipher.NewGCMWithRandomNonce(c)
	return gcm
}

// Seal encrypts content. The note stays readable, and must be one line.
func (k Key) Seal(note, content []byte) []byte {
	head := fmt.Appendf(nil, "%s%s\n%s\n", sealedHead, k.ID(), note)
	aead := k.aead()

	// The content may be a catalog of hundreds of MiB, so the result is allocated only once.
	b := make([]byte, 0, len(head)+len(content)+aead.Overhead()+sha256.Size)
	b = aead.Seal(append(b, head...), nil, content, head)
	sum := sha256.Sum256(b)

	return append(b, sum[:]...)
}

// IsSealed tells whether a file begins like one that Seal has made.
func IsSealed(b []byte) bool { return bytes.HasPrefix(b, []byte(sealedHead)) }

// ReadSealed verifies the SHA-256 of a sealed file, and splits the file into its parts. It needs no key.
func ReadSealed(b []byte) (Sealed, error) {
	end := len(b) - sha256.Size
	if !IsSealed(b) || end < 0 || sha256.Sum256(b[:end]) != [sha256.Size]byte(b[end:]) {
		return Sealed{}, ErrCorrupt
	}
	parts := bytes.SplitN(b[:end], []byte("\n"), 4)
	if len(parts) < 4 {
		return Sealed{}, ErrCorrupt
	}
	return Sealed{Key: ID(parts[1]), Note: parts[2], head: b[:end-len(parts[3])], body: parts[3]}, nil
}

// Open decrypts the content with k, which must be the key whose ID is s.Key. Otherwise it returns ErrCorrupt.
func (s Sealed) Open(k Key) ([]byte, error) {
	content, err := k.aead().Open(nil, nil, s.body, s.head)
	if err != nil {
		return nil, ErrCorrupt
	}
	return content, nil
}
