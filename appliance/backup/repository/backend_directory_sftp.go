package repository

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"sync"
	"syscall"

	"github.com/kopia/kopia/repo/blob"
	"github.com/pkg/sftp"
	"golang.org/x/crypto/ssh"

	"github.com/pmsapp/pmsapp/appliance/backup/repository/address"
)

// sftpDisk is a file system behind SFTP. It logs in when it is first used, and again after a connection is lost.
type sftpDisk struct {
	address     address.Address
	key         ssh.Signer
	fingerprint string
	cache       string // may be empty

	mu          sync.Mutex // guards what follows, and is held during a login
	conn        *sftpConn
	hostKeyType string // of the last login
	closed      bool
}

func newSFTP(a address.Address, c Config) (*sftpDisk, error) {
	key, err := signerOf(c.SSHKey)
	return &sftpDisk{address: a, key: key, fingerprint: c.Fingerprint, cache: c.Cache}, err
}

func (d *sftpDisk) connect(ctx context.Context) (_ *sftpConn, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		return nil, fs.ErrClosed
	}
	if d.conn == nil {
		d.conn, err = d.login(ctx)
	}
	return d.conn, err
}

// login remembers the type of the host key, in the cache also for later processes. To search for the key takes
// connections that end before a login, and OpenSSH turns an address away after a few of these (PerSourcePenalties).
func (d *sftpDisk) login(ctx context.Context) (*sftpConn, error) {
	file := filepath.Join(d.cache, fmt.Sprintf("%.8x.host-key-type", sha256.Sum256([]byte(d.fingerprint))))
	if d.cache != "" {
		stored, _ := os.ReadFile(file) // Without it, the key is searched for.
		d.hostKeyType = cmp.Or(string(stored), d.hostKeyType)
	}

	c, err := login(ctx, d.address, d.key, d.fingerprint, d.hostKeyType)
	if err != nil {
		return nil, err
	}

	if d.cache != "" && c.hostKeyType != d.hostKeyType && os.MkdirAll(d.cache, 0o700) == nil {
		_ = replaceFile(file, []byte(c.hostKeyType))
	}
	d.hostKeyType = c.hostKeyType

	return c, nil
}

func (d *sftpDisk) drop(c *sftpConn) {
	c.socket.Close()
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.conn == c {
		d.conn = nil
	}
}

func (d *sftpDisk) close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed = true; d.conn != nil {
		d.conn.socket.Close()
	}
}

// withConn runs fn with a connection. A connection that hangs or has broken is dropped.
func (d *sftpDisk) withConn(ctx context.Context, fn func(*sftpConn) error) error {
	c, err := d.connect(ctx)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() {
		if errors.Is(context.Cause(ctx), ErrHangs) {
			d.drop(c)
		}
	})()
	err = fn(c)
	if errors.Is(err, sftp.ErrSSHFxConnectionLost) || errors.Is(systemProblem(err), ErrUnreachable) {
		d.drop(c)
		return ErrUnreachable.withDetail(err.Error())
	}
	return err
}

func (d *sftpDisk) read(ctx context.Context, name string, off, n int64, w io.Writer) error {
	err := d.withConn(ctx, func(c *sftpConn) error {
		f, err := c.Open(name)
		if err != nil {
			return err
		}
		defer f.Close()
		if n < 0 {
			_, err = f.WriteTo(w)
			return err
		}
		b := make([]byte, n) // a single large read lets the SFTP client pipeline its requests
		got, err := f.ReadAt(b, off)
		if err == nil || err == io.EOF {
			_, err = w.Write(b[:got])
		}
		return err
	})
	if isFailure(err) {
		return ErrUnreachable.withDetail("it could not read " + name)
	}
	return err
}

// isFailure reports whether a server has answered "failure", which stands for most errors of its file system.
func isFailure(err error) bool {
	status, ok := errors.AsType[*sftp.StatusError](err)
	return ok && status.FxCode() == sftp.ErrSSHFxFailure
}

func (*sftpDisk) problem(_ string, err error) error { return backendProblem(err) }

func (d *sftpDisk) write(ctx context.Context, name string, data blob.Bytes) error {
	return d.withConn(ctx, func(c *sftpConn) error {
		f, err := c.Create(name)
		if err != nil {
			return c.orFull(err, name, data.Length())
		}
		in := data.Reader()
		defer in.Close()
		_, err = f.ReadFromWithConcurrency(in, 0)
		if _, can := c.HasExtension("fsync@openssh.com"); can && err == nil {
			err = f.Sync()
		}
		return c.orFull(errors.Join(err, f.Close()), name, data.Length())
	})
}

// orFull returns ENOSPC in place of err if the server has no space for a file of n bytes. It asks the server for its
// free space, because the SFTP status of a failed write only says "failure".
func (c *sftpConn) orFull(err error, name string, n int) error {
	if !isFailure(err) {
		return err
	}
	if space, err := c.StatVFS(path.Dir(name)); err == nil && space.Bavail*space.Frsize <= uint64(n) {
		return syscall.ENOSPC
	}
	return fmt.Errorf("the server could not write a file, perhaps because of a quota: %w", err)
}

func (d *sftpDisk) rename(ctx context.Context, from, to string) error {
	return d.withConn(ctx, func(c *sftpConn) error {
		if _, can := c.HasExtension("posix-rename@openssh.com"); can {
			return c.PosixRename(from, to)
		}
		// SFTP's standard rename cannot replace a file, so the target is removed first. The only object that is ever
		// replaced is kopia's record of its garbage collection times, and losing that does no harm.
		if path.Base(to) == scheduleObject+".f" {
			_ = c.Remove(to)
		}
		return c.Rename(from, to)
	})
}

func (d *sftpDisk) mkdir(ctx context.Context, name string) error {
	return d.withConn(ctx, func(c *sftpConn) error { return c.Mkdir(name) })
}

func (d *sftpDisk) remove(ctx context.Context, name string) error {
	return d.withConn(ctx, func(c *sftpConn) error { return c.Remove(name) })
}

func (d *sftpDisk) stat(ctx context.Context, name string) (info fs.FileInfo, err error) {
	err = d.withConn(ctx, func(c *sftpConn) error {
		info, err = c.Stat(name)
		return err
	})
	return info, err
}

func (d *sftpDisk) readDir(ctx context.Context, name string) (found []fs.FileInfo, err error) {
	err = d.withConn(ctx, func(c *sftpConn) error {
		found, err = c.ReadDirContext(ctx, name)
		return err
	})
	return found, err
}
