package repository

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/pkg/sftp"
	"golang.org/x/crypto/ssh"

	"github.com/pmsapp/pmsapp/appliance/backup/repository/address"
)

// loginTimeout is how long it may take to connect and to log in.
const loginTimeout = 30 * time.Second

// hostKeys lists the accepted SSH host key algorithms. The order is fixed, so that HostKey always shows the same key of
// a server.
var hostKeys = []string{ssh.KeyAlgoED25519, ssh.KeyAlgoECDSA256, ssh.KeyAlgoECDSA384, ssh.KeyAlgoECDSA521,
	ssh.KeyAlgoRSASHA512, ssh.KeyAlgoRSASHA256}

// HostKey asks an SFTP server for the fingerprint of its key ("SHA256:..."). It does not log in.
func HostKey(ctx context.Context, addr string) (string, error) {
	a, err := address.Parse(addr)
	if err != nil {
		return "", err
	}
	if a.Kind != address.SFTP {
		return "", fmt.Errorf("only a server for SFTP has a fingerprint: %w", address.ErrInvalid)
	}
	_, seen, err := loginBy(ctx, a, nil, "", hostKeys)
	if seen != nil {
		return ssh.FingerprintSHA256(seen), nil
	}
	return "", err
}

// sftpConn is a session with a server.
type sftpConn struct {
	*sftp.Client
	socket      net.Conn
	hostKeyType string
}

// login logs in if the server has a host key with the expected fingerprint (the parameter want). A server presents only
// one of its host keys per connection. So if that key does not match, login reconnects and asks for the other key
// algorithms. It begins with the type of key in the parameter likely, which may be empty.
func login(ctx context.Context, a address.Address, key ssh.Signer, want, likely string) (*sftpConn, error) {
	isLikely := func(kind string) bool { return isOfKeyType(kind, likely) }
	kinds := slices.DeleteFunc(slices.Clone(hostKeys), func(kind string) bool { return !isLikely(kind) })
	kinds = append(kinds, slices.DeleteFunc(slices.Clone(hostKeys), isLikely)...)

	var unknown error // about the first key
	for len(kinds) > 0 {
		c, seen, err := loginBy(ctx, a, key, want, kinds)
		switch {
		case seen == nil && unknown != nil && errors.Is(err, ErrDenied): // It has no other key.
			return nil, unknown
		case !errors.Is(err, ErrHostKey):
			return c, err
		}
		unknown = cmp.Or(unknown, err)
		left := slices.DeleteFunc(kinds, func(kind string) bool { return isOfKeyType(kind, seen.Type()) })
		if len(left) == len(kinds) { // The server has shown a key of a kind that nobody has asked for.
			break
		}
		kinds = left
	}
	return nil, unknown
}

// isOfKeyType reports whether a host key algorithm uses a key of the given type.
func isOfKeyType(kind, keyType string) bool {
	return kind == keyType ||
		keyType == ssh.KeyAlgoRSA && (kind == ssh.KeyAlgoRSASHA512 || kind == ssh.KeyAlgoRSASHA256)
}

// loginBy asks the server for a host key with one of the algorithms in the parameter kinds. It logs in if the key has
// the expected fingerprint (the parameter want). It also returns the host key that the server presented.
func loginBy(ctx context.Context, a address.Address, key ssh.Signer, want string, kinds []string) (c *sftpConn,
	has ssh.PublicKey, err error) {
	ctx, cancel := context.WithTimeout(ctx, loginTimeout)
	defer cancel()
	to := net.JoinHostPort(a.Host, strconv.Itoa(cmp.Or(a.Port, 22)))
	socket, err := new(net.Dialer).DialContext(ctx, "tcp", to)
	if err != nil {
		return nil, nil, ErrUnreachable.withDetail(err.Error())
	}
	stop := context.AfterFunc(ctx, func() { socket.Close() })
	seen := make(chan ssh.PublicKey, 1) // the first key; the callback runs again whenever the keys are renewed
	conn, channels, requests, err := ssh.NewClientConn(socket, to, &ssh.ClientConfig{
		User: a.User, Auth: []ssh.AuthMethod{ssh.PublicKeys(key)}, HostKeyAlgorithms: kinds,
		HostKeyCallback: func(_ string, _ net.Addr, k ssh.PublicKey) error {
			select {
			case seen <- k:
			default:
			}
			if ssh.FingerprintSHA256(k) != want {
				return ErrHostKey
			}
			return nil
		}})
	select {
	case has = <-seen:
	default:
	}
	c = &sftpConn{socket: socket}
	if err == nil {
		c.Client, err = startSFTP(ssh.NewClient(conn, channels, requests))
	} else {
		err = loginProblem(err, a.User, has, want)
	}
	if !stop() {
		err = ErrHangs.withDetail("the login did not end")
	}
	if err != nil {
		socket.Close()
		return nil, has, err
	}
	c.hostKeyType = has.Type()
	return c, has, nil
}

// loginProblem classifies a failed login. The parameter has is the host key that the server presented, or nil.
func loginProblem(err error, user string, has ssh.PublicKey, want string) error {
	if old, ok := errors.AsType[*ssh.AlgorithmNegotiationError](err); ok {
		return ErrDenied.withDetail(fmt.Sprintf("it offers no safe method for the %s, but only %.40q", old.What,
			old.RequestedAlgorithms)).withHint("update the server's SSH, or give it a host key of the type Ed25519")
	}
	switch {
	case has == nil, ssh.FingerprintSHA256(has) == want && errors.Is(systemProblem(err), ErrUnreachable):
		return ErrUnreachable.withDetail(err.Error())
	case ssh.FingerprintSHA256(has) != want:
		return ErrHostKey.withDetail("it has " + ssh.FingerprintSHA256(has))
	}
	return ErrKey.withDetail("the user " + user + " cannot log in with it")
}

// startSFTP begins SFTP after a login.
func startSFTP(c *ssh.Client) (*sftp.Client, error) {
	notOffered := func(err error) error {
		return ErrDenied.withDetail("the server does not offer SFTP to this user: " + err.Error()).
			withHint("switch SFTP on in the server's settings, and allow it to this user")
	}
	session, err := c.NewSession()
	if err != nil {
		return nil, notOffered(err)
	}
	to, _ := session.StdinPipe() // These two fail only in a session that has begun.
	from, _ := session.StdoutPipe()
	if err := session.RequestSubsystem("sftp"); err != nil {
		return nil, notOffered(err)
	}
	client, err := sftp.NewClientPipe(from, to, sftp.UseConcurrentWrites(true))
	switch {
	case err == nil:
		return client, nil
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return nil, notOffered(err)
	}
	return nil, ErrDenied.withDetail("the server has sent something else than SFTP after the login").
		withHint("see to it that the user's shell prints no greeting, or let sshd use internal-sftp")
}
