// Package iscsitls carries an iSCSI session over TLS, with as few system calls as the session needs without TLS.
//
// A tls.Conn alone makes a system call for each record that it writes, and about one for each that it reads. It cannot
// send without waiting, and its Close may wait for a dead peer. So a Conn has buffers between TLS and the socket: TLS
// only fills and empties these. Deadlines and Close go straight to the socket. See docs/adr/encrypted-replicas.md.
package iscsitls

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"syscall"

	"github.com/pmsapp/pmsapp/internal/ioloop"
)

// FirstByte is the first byte of a TLS connection. No iSCSI login begins with it.
const FirstByte = 0x16

const (
	// record is the most plaintext in one TLS record, in bytes (RFC 8446 5.1).
	record = 16 << 10
	// sendChunk is how many bytes are encrypted between two writes to the socket. A chunk of this size is still in the
	// CPU cache when it is sent, and the peer can decrypt it while the next chunk is being encrypted.
	sendChunk = 8 * record
)

// Conn is a TLS connection. One goroutine may read while another one sends. It implements iscsi.BatchConn.
//
// Close sends no close_notify. iSCSI does not need it: each PDU has its length, and each command has an answer.
type Conn struct {
	net.Conn // the socket
	tls      *tls.Conn
	wire     *bufferedSocket

	// The following fields belong to the goroutine that sends.
	plaintext []byte // collects small parts for one record
	sealed    int    // bytes that were encrypted since the socket was last written to
}

// Client does the handshake on a socket that this end has connected. If it fails, the caller closes the socket.
func Client(ctx context.Context, socket net.Conn, cfg *tls.Config) (*Conn, error) {
	return handshake(ctx, newBufferedSocket(socket, nil), cfg, tls.Client)
}

// Server does the TLS handshake on an accepted socket. The parameter first has the bytes that the caller has already
// read from that socket. The socket's deadline bounds the handshake. If it fails, the caller closes the socket.
func Server(socket net.Conn, first []byte, cfg *tls.Config) (*Conn, error) {
	return handshake(context.Background(), newBufferedSocket(socket, first), cfg, tls.Server)
}

func handshake(ctx context.Context, w *bufferedSocket, cfg *tls.Config, end func(net.Conn,
	*tls.Config) *tls.Conn) (*Conn,
	error) {
	cfg = cfg.Clone()
	cfg.DynamicRecordSizingDisabled = true // otherwise the first records would be short
	t := end(w, cfg)
	if err := t.HandshakeContext(ctx); err != nil {
		return nil, err
	}
	w.establish()
	return &Conn{Conn: w.Conn, tls: t, wire: w, plaintext: make([]byte, 0, record)}, nil
}

// Peer returns the certificate of the other end, or nil if it has shown none.
func (c *Conn) Peer() *x509.Certificate {
	if all := c.tls.ConnectionState().PeerCertificates; len(all) > 0 {
		return all[0]
	}
	return nil
}

// NetConn returns the connection below TLS.
func (c *Conn) NetConn() net.Conn { return c.Conn }

// ReadBy attaches r to the underlying socket, if that can be read on an event loop (ioloop.Source).
func (c *Conn) ReadBy(r *ioloop.Reader) {
	if socket, ok := c.Conn.(ioloop.Source); ok {
		socket.ReadBy(r)
	}
}

// Read reads decrypted bytes.
func (c *Conn) Read(b []byte) (int, error) { return c.tls.Read(b) }

// Write encrypts b and sends it.
func (c *Conn) Write(b []byte) (int, error) {
	if err := c.WriteBatch([][]byte{b}); err != nil {
		return 0, err
	}
	return len(b), nil
}

// SyscallConn returns the raw socket, which the caller passes to TryBatch. What is written to the result directly is
// not encrypted.
func (c *Conn) SyscallConn() (syscall.RawConn, error) {
	if socket, ok := c.Conn.(syscall.Conn); ok {
		return socket.SyscallConn()
	}
	return nil, errors.ErrUnsupported
}

// WriteBatch first sends any bytes that an earlier TryBatch could not send, and then encrypts and sends the given
// buffers. It may block.
func (c *Conn) WriteBatch(parts [][]byte) error {
	for _, p := range parts {
		for len(p) > 0 {
			n, err := c.add(p)
			// If less than a record of p is left, the send is delayed, so that this tail needs no system call of its
			// own.
			if p = p[n:]; err == nil && c.sealed >= sendChunk && len(p) >= record {
				err = c.send()
			}
			if err != nil {
				return err
			}
		}
		if c.sealed >= 2*sendChunk { // there are many short parts
			if err := c.send(); err != nil {
				return err
			}
		}
	}
	if err := c.finishRecord(); err != nil {
		return err
	}
	return c.send()
}

// TryBatch encrypts all given buffers, and sends as much as the socket accepts without blocking. If that is not
// everything, it returns false, and WriteBatch has to send the rest.
func (c *Conn) TryBatch(socket syscall.RawConn, parts [][]byte) (done bool, err error) {
	for _, p := range parts {
		for len(p) > 0 {
			n, err := c.add(p)
			if err != nil {
				return false, err
			}
			p = p[n:]
		}
	}
	if err := c.finishRecord(); err != nil {
		return false, err
	}
	c.sealed = 0
	return c.wire.trySend(socket)
}

// add consumes a prefix of p, and returns its length. A full TLS record is encrypted straight from p, without a copy.
// Anything shorter is buffered, so that the header, the data and the digest of a small PDU share one record.
func (c *Conn) add(p []byte) (int, error) {
	if len(c.plaintext) == 0 && len(p) >= record {
		return record, c.seal(p[:record])
	}
	n := min(len(p), record-len(c.plaintext))
	if c.plaintext = append(c.plaintext, p[:n]...); len(c.plaintext) < record {
		return n, nil
	}
	return n, c.finishRecord()
}

// finishRecord encrypts the buffered plaintext, if any, as one TLS record.
func (c *Conn) finishRecord() error {
	if len(c.plaintext) == 0 {
		return nil
	}
	err := c.seal(c.plaintext)
	c.plaintext = c.plaintext[:0]
	return err
}

func (c *Conn) seal(p []byte) error {
	c.sealed += len(p)
	_, err := c.tls.Write(p)
	return err
}

func (c *Conn) send() error {
	c.sealed = 0
	return c.wire.send()
}
