package main

import (
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"golang.org/x/crypto/ssh"
)

// publicKey returns a public key in the form that sshd reads. PuTTYgen saves keys in another form (RFC 4716). If
// somebody pastes such a key into a field with a single line, its lines are separated by blanks.
func publicKey(text string) (string, error) {
	if strings.Contains(text, "PRIVATE KEY") {
		return "", errors.New("ssh: this is the private key; the public one is in the file whose name ends in .pub")
	}
	if _, _, _, _, err := ssh.ParseAuthorizedKey([]byte(text)); err == nil {
		return text, nil
	}
	text, _, _ = strings.Cut(text, "---- END")
	if begin := strings.Index(text, "AAAA"); begin >= 0 { // every key begins with the length of the name of its type
		blob, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(text[begin:]), ""))
		if err == nil {
			if key, err := ssh.ParsePublicKey(blob); err == nil {
				return strings.TrimSpace(string(ssh.MarshalAuthorizedKey(key))), nil
			}
		}
	}
	return "", fmt.Errorf("ssh: %.40q is no public key; one begins with ssh-ed25519, ecdsa- or ssh-rsa", text)
}
