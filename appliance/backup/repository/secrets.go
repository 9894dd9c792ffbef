package repository

import (
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"
)

// NewPassphrase makes a passphrase of 150 bits from a secret seed of 32 bytes. People can type it from paper: it has
// six groups of five capital letters and digits, without I, O, 0 and 1.
func NewPassphrase(seed []byte) string {
	bits := sha256.Sum256(seed)
	const letters = "ABCDEFGHJKLMNPQRSTUVWXYZ23456789"
	groups := make([]string, 6)
	for i := range groups {
		group := bits[5*i:][:5]
		for j, b := range group {
			group[j] = letters[int(b)%len(letters)]
		}
		groups[i] = string(group)
	}
	return strings.Join(groups, "-")
}

// generated matches the passphrases of NewPassphrase, however people write their hyphens and letters.
var generated = regexp.MustCompile(`^[A-Za-z2-9]{5}([- ]*[A-Za-z2-9]{5}){5}$`)

// TypedPassphrase returns the passphrase that somebody means who has typed it from paper.
func TypedPassphrase(text string) string {
	if text = strings.TrimSpace(text); !generated.MatchString(text) {
		return text
	}
	var groups []string
	for group := range slices.Chunk([]byte(strings.NewReplacer("-", "", " ", "").Replace(strings.ToUpper(text))), 5) {
		groups = append(groups, string(group))
	}
	return strings.Join(groups, "-")
}

// NewSSHKey makes a private key in PEM from a secret seed of 32 bytes. Equal seeds give equal texts.
func NewSSHKey(seed []byte) string {
	bits := sha256.Sum256(seed)
	b, err := x509.MarshalPKCS8PrivateKey(ed25519.NewKeyFromSeed(bits[:]))
	if err != nil {
		panic(err) // only for a type of key that the package does not know
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: b}))
}

// PublicKey returns the line for authorized_keys that belongs to a private key.
func PublicKey(private string) (string, error) {
	signer, err := signerOf(private)
	if err != nil {
		return "", err
	}
	return strings.TrimSpace(string(ssh.MarshalAuthorizedKey(signer.PublicKey()))) + " pmsapp", nil
}

func signerOf(private string) (ssh.Signer, error) {
	signer, err := ssh.ParsePrivateKey([]byte(private))
	if err != nil {
		return nil, &Failure{Problem: ErrKey, Text: "the private key for SFTP cannot be read: " + err.Error()}
	}
	return signer, nil
}
