package repository

import (
	"context"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/pkg/sftp"
	"golang.org/x/crypto/ssh"
)

// sshServer serves on loopback with these keys, lets everybody in, and returns the beginning of its addresses. serve
// answers a request for SFTP; nil refuses it.
func sshServer(t *testing.T, serve func(ssh.Channel), keys ...ssh.Signer) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	noError(t, err)
	var work sync.WaitGroup
	t.Cleanup(func() { l.Close(); work.Wait() })
	cfg := &ssh.ServerConfig{NoClientAuth: true}
	for _, k := range keys {
		cfg.AddHostKey(k)
	}
	session := func(socket net.Conn) {
		defer socket.Close()
		_, channels, _, err := ssh.NewServerConn(socket, cfg)
		if err != nil {
			return
		}
		for c := range channels {
			if channel, requests, err := c.Accept(); err == nil {
				if r := <-requests; r != nil && r.Reply(serve != nil, nil) == nil && serve != nil {
					serve(channel)
				}
			}
		}
	}
	work.Go(func() {
		for socket, err := l.Accept(); err == nil; socket, err = l.Accept() {
			work.Go(func() { session(socket) })
		}
	})
	return "sftp://user@" + l.Addr().String()
}

func serveFiles(c ssh.Channel) {
	if s, err := sftp.NewServer(c); err == nil {
		_ = s.Serve() // It ends with the connection.
	}
}

// TestServersOfSFTP: a server is used if any of its keys is the known one. Otherwise the error names the cause.
func TestServersOfSFTP(t *testing.T) {
	signer := func(key any, err error) ssh.Signer {
		noError(t, err)
		s, err := ssh.NewSignerFromKey(key)
		noError(t, err)
		return s
	}
	byEd25519 := signer(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), nil)
	byECDSA := signer(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	byRSA := signer(rsa.GenerateKey(rand.Reader, 1024))
	bySHA1, err := ssh.NewSignerWithAlgorithms(byRSA.(ssh.AlgorithmSigner), []string{ssh.KeyAlgoRSA})
	noError(t, err)
	prepare := func(address string, known ssh.Signer) error {
		p, err := newBackend(Config{Address: address, SSHKey: NewSSHKey(nil),
			Fingerprint: ssh.FingerprintSHA256(known.PublicKey())})
		noError(t, err)
		defer p.close()
		return p.prepare(context.Background())
	}
	dir, all := t.TempDir(), sshServer(t, serveFiles, byEd25519, byECDSA, byRSA)
	for _, known := range []ssh.Signer{byEd25519, byECDSA, byRSA} {
		noError(t, prepare(all+dir, known))
	}
	wantHint(t, prepare(sshServer(t, serveFiles, byEd25519, byRSA)+dir, byECDSA), ErrHostKey,
		ssh.FingerprintSHA256(byEd25519.PublicKey()))
	wantHint(t, prepare(sshServer(t, serveFiles, bySHA1)+dir, byRSA), ErrDenied, "update the server's SSH")
	wantHint(t, prepare(sshServer(t, nil, byECDSA)+dir, byECDSA), ErrDenied, "switch SFTP on")
	greet := func(c ssh.Channel) { _, _ = io.WriteString(c, "Welcome to this machine\n") }
	wantHint(t, prepare(sshServer(t, greet, byECDSA)+dir, byECDSA), ErrDenied, "greeting")
	noError(t, os.Mkdir(dir+"/backups", 0o700))
	wantHint(t, prepare(all+dir+"/volume1/backups/office", byEd25519), ErrNotThere, `["backups"]`)
}

// countingSigner counts the key exchanges in which a server presents its key.
type countingSigner struct {
	ssh.Signer
	uses atomic.Int32
}

func (s *countingSigner) Sign(random io.Reader, data []byte) (*ssh.Signature, error) {
	s.uses.Add(1)
	return s.Signer.Sign(random, data)
}

func TestOnlyTheFirstLoginSearchesForTheHostKey(t *testing.T) {
	byEd25519, err := signerOf(NewSSHKey(nil))
	noError(t, err)
	key, err := rsa.GenerateKey(rand.Reader, 1024)
	noError(t, err)
	known, err := ssh.NewSignerFromKey(key)
	noError(t, err)

	other := &countingSigner{Signer: byEd25519}
	config := Config{Address: sshServer(t, serveFiles, other, known) + t.TempDir(), SSHKey: NewSSHKey(nil),
		Fingerprint: ssh.FingerprintSHA256(known.PublicKey()), Cache: t.TempDir() + "/cache"}

	for range 3 {
		p, err := newBackend(config)
		noError(t, err)
		noError(t, p.prepare(t.Context()))
		p.close()
	}

	if got := other.uses.Load(); got != 1 {
		t.Errorf("expected one connection for the other key in three logins, got %d", got)
	}
}
