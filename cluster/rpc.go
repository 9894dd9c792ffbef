package cluster

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/gcstall"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// maxMessage is the largest size of a request or a response, in bytes.
const maxMessage = 64 << 20

// callTimeout is how long a call may take if its context has no deadline.
const callTimeout = 2 * time.Minute

// rpcMessage is a request or a response. On the wire it is a length (4 bytes, big endian) and JSON.
type rpcMessage struct {
	Method string `json:"method,omitempty"`
	Error  string `json:"error,omitempty"`
	// Code is a key of errorCodes if the caller has to recognize the error, otherwise empty.
	Code string          `json:"code,omitempty"`
	Body json.RawMessage `json:"body,omitempty"`
	// Attached is the length of the attachment that follows a request.
	Attached uint32 `json:"attached,omitempty"`
	// KeepAlive asks for further calls on this stream, and in a response grants them.
	KeepAlive bool `json:"keep_alive,omitempty"`
	// Replaced says that the error is ErrReplaced. Code is then that of ErrRemoved, which is all that older programs
	// know.
	Replaced bool `json:"replaced,omitempty"`
	// Pool is set together with the code of ErrPoolCopied, and names that pool.
	Pool ids.Pool `json:"pool,omitzero"`
	// Reason and Field are the error's machine-readable reason and the input field that it concerns (fault.Facts).
	Reason string `json:"reason,omitempty"`
	Field  string `json:"field,omitempty"`
}

// Handler answers calls of one method. from is the node that called.
type Handler func(ctx context.Context, from ids.Node, body json.RawMessage) (any, error)

// errorCodes returns the errors that the caller can still recognize with errors.Is, by the code that is sent for each.
func errorCodes() map[string]error {
	return map[string]error{"not-leader": ErrNotLeader, "no-leader": ErrNoLeader, "unknown": ErrUnknown,
		"token":   ErrToken,
		"removed": ErrRemoved, "copied": ErrCopied, "copied-pool": ErrPoolCopied}
}

func writeMessage(w io.Writer, m rpcMessage) error {
	b, err := json.Marshal(m)
	if err != nil {
		return fmt.Errorf("encoding a call: %w", err)
	}
	if len(b) > maxMessage {
		return fmt.Errorf("%w: a message of %d bytes is too long", ErrCall, len(b))
	}
	_, err = w.Write(append(binary.BigEndian.AppendUint32(make([]byte, 0, 4+len(b)), uint32(len(b))), b...))
	return err
}

func readMessage(r io.Reader, limit uint32) (m rpcMessage, err error) {
	var head [4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return m, err
	}
	n := binary.BigEndian.Uint32(head[:])
	if n > limit {
		return m, fmt.Errorf("%w: a message of %d bytes is too long", ErrCall, n)
	}
	// Memory grows with the bytes that arrive, not with the length that the sender announced.
	b, err := io.ReadAll(io.LimitReader(r, int64(n)))
	if err != nil {
		return m, err
	}
	if len(b) != int(n) {
		return m, io.ErrUnexpectedEOF
	}
	if err := json.Unmarshal(b, &m); err != nil {
		return m, fmt.Errorf("%w: %w", ErrCall, err)
	}
	return m, nil
}

// serveCall answers the request on a stream, and further ones if the caller asks for that. The function find returns
// the handler of a method, or nil.
func serveCall(ctx context.Context, c net.Conn, from ids.Node, limit uint32, find func(string) Handler) {
	defer c.Close()

	in := bufio.NewReader(c)
	for serveRequest(ctx, c, in, from, limit, find) {
	}
}

// serveRequest answers one request of the connection c, whose buffered reader is in. If the stream is kept alive, it
// then waits for the next request, and reports whether that may be served.
func serveRequest(ctx context.Context, c net.Conn, in *bufio.Reader, from ids.Node, limit uint32,
	find func(string) Handler) (hasNext bool) {
	c.SetReadDeadline(time.Now().Add(handshakeTimeout))
	m, err := readMessage(in, limit)
	if err != nil {
		return false
	}

	if m.Attached > 0 {
		c.SetReadDeadline(time.Now().Add(callTimeout))
		data, err := readAttachment(in, m.Attached, limit)
		if err != nil {
			return false
		}
		defer block.Put(data)
		ctx = context.WithValue(ctx, attachmentKey{}, data)
	}

	c.SetReadDeadline(time.Time{})
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()

	// The caller sends nothing until it has the response. So if this read returns earlier, with data or at the end of
	// the stream, the caller has stopped waiting, and the call is cancelled.
	peeked := make(chan error, 1)
	go func() {
		_, err := in.Peek(1)
		cancel()
		peeked <- err
	}()

	gcstall.Wait() // The caller may take the response for a heartbeat.
	out := respond(ctx, from, m, find)
	out.KeepAlive = m.KeepAlive && out.Error == "" && isStillAccepted(c)

	c.SetReadDeadline(time.Now().Add(maxQueryStreamIdle + handshakeTimeout))
	c.SetWriteDeadline(time.Now().Add(handshakeTimeout))
	err = writeMessage(c, out) // if this fails, the caller sees the end of the stream

	return err == nil && out.KeepAlive && <-peeked == nil && isStillAccepted(c)
}

// respond calls the handler of a request.
func respond(ctx context.Context, from ids.Node, m rpcMessage, find func(string) Handler) rpcMessage {
	var out rpcMessage
	if h := find(m.Method); h == nil {
		out.Error = errUnknownMethod(m.Method).Error()
	} else if v, err := h(ctx, from, m.Body); err != nil {
		out.Error = err.Error()
		out.Reason, out.Field = fault.Facts(err)
		for code, e := range errorCodes() {
			if errors.Is(err, e) {
				out.Code = code
			}
		}
		if errors.Is(err, ErrReplaced) {
			out.Code, out.Replaced = "removed", true
		}
		if p, ok := errors.AsType[*poolCopied](err); ok {
			out.Pool = p.pool
		}
	} else if out.Body, err = json.Marshal(v); err != nil {
		out.Error = err.Error()
	}
	return out
}

// callOnStream makes one call on a stream, and closes the stream.
func callOnStream(ctx context.Context, c net.Conn, method string, in, out any) error {
	defer c.Close()
	stop := context.AfterFunc(ctx, func() { c.Close() })
	defer stop()
	if _, ok := ctx.Deadline(); !ok {
		c.SetDeadline(time.Now().Add(callTimeout))
	}

	attached, isAttached := in.(Attached)
	if !isAttached {
		attached.Request = in
	}

	request, err := newRequest(method, attached.Request)
	if err != nil {
		return err
	}

	response, err := exchange(c, request, attached.Data)
	if err != nil {
		return err
	}

	return response.decode(method, out)
}

func newRequest(method string, in any) (rpcMessage, error) {
	body, err := json.Marshal(in)
	if err != nil {
		return rpcMessage{}, fmt.Errorf("encoding a call: %w", err)
	}

	return rpcMessage{Method: method, Body: body}, nil
}

// exchange writes a request with its attachment, and reads the response.
func exchange(c net.Conn, request rpcMessage, attachment []byte) (response rpcMessage, err error) {
	request.Attached = uint32(len(attachment))

	err = writeMessage(c, request)
	if err == nil && len(attachment) > 0 {
		_, err = c.Write(attachment)
	}
	if err == nil {
		response, err = readMessage(c, maxMessage)
	}
	if err != nil {
		return rpcMessage{}, fmt.Errorf("%w: %s: %w", ErrCall, request.Method, err)
	}

	return response, nil
}

// decode returns the error that a response reports, or else decodes its result into out, unless that is nil.
func (m rpcMessage) decode(method string, out any) error {
	if m.Error != "" {
		return fault.With(m.Reason, m.Field, m.remoteErr())
	}
	if out == nil {
		return nil
	}
	if err := json.Unmarshal(m.Body, out); err != nil {
		return fmt.Errorf("%w: %s: %w", ErrCall, method, err)
	}
	return nil
}

// remoteErr returns the error that a response reports.
func (m rpcMessage) remoteErr() error {
	if m.Replaced {
		return &remoteError{m.Error, ErrReplaced}
	}
	if !m.Pool.IsZero() {
		return &poolCopied{m.Pool, m.Error}
	}
	if e, ok := errorCodes()[m.Code]; ok {
		return &remoteError{m.Error, e}
	}
	return &remoteError{m.Error, ErrCall}
}

// remoteError is an error that another node has returned. It wraps the corresponding error of this package.
type remoteError struct {
	text string
	is   error
}

func (e *remoteError) Error() string { return e.text }
func (e *remoteError) Unwrap() error { return e.is }

func errUnknownMethod(method string) error {
	return fmt.Errorf("the call %.40q is not known here", method)
}
