package repository

import (
	"crypto/ed25519"
	"crypto/rand"
	"encoding/pem"
	"strings"

	"golang.org/x/crypto/ssh"
)

// NewPassphrase returns a passphrase of 150 random bits that people can type from paper: six groups of five capital
// letters and digits, without I, O, 0 and 1.
func NewPassphrase() string {
	const letters = "ABCDEFGHJKLMNPQRSTUVWXYZ23456789"
	groups := make([]string, 6)
	for i := range groups {
		var group [5]byte
		rand.Read(group[:])
		for j, b := range group {
			group[j] = letters[int(b)%len(letters)]
		}
		groups[i] = string(group[:])
	}
	return strings.Join(groups, "-")
}

// NewSSHKey returns a new private key in OpenSSH's format.
func NewSSHKey() string {
	seed := make([]byte, ed25519.SeedSize)
	rand.Read(seed)
	b, err := ssh.MarshalPrivateKey(ed25519.NewKeyFromSeed(seed), "pmsapp")
	if err != nil {
		panic(err) // only for a type of key that the package does not know
	}
	return string(pem.EncodeToMemory(b))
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
