// Package wire lets two processes call each other over one connection, by net/rpc. Arguments and results are JSON, so
// that two releases can talk. The bytes of a volume follow a response unencoded (the bulk), and are read straight into
// the caller's buffer. An error keeps its kind, its hint and its facts (package fault).
//
// A single call cannot be cancelled. A caller that gives up closes the connection, which ends all calls in both
// directions.
package wire

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/rpc"
	"sync/atomic"

	"github.com/pmsapp/pmsapp/internal/panicguard"
)

// ErrClosed is returned for a call whose connection has ended before the response came. The call may have had its
// effect.
var ErrClosed = errors.New("the connection has ended")

// Handlers has the functions that answer calls, by the name of the method. They run concurrently, and their context
// ends with the connection.
type Handlers map[string]func(ctx context.Context, in json.RawMessage) (out any, bulk []byte, err error)

// Counted wraps the handlers in h, so that n counts how many of them are running.
func (h Handlers) Counted(n *atomic.Int64) Handlers {
	counted := Handlers{}
	for method, handle := range h {
		counted[method] = func(ctx context.Context, in json.RawMessage) (any, []byte, error) {
			n.Add(1)
			defer n.Add(-1)
			return handle(ctx, in)
		}
	}
	return counted
}

// PanicGuarded wraps the handlers in h, so that a panic becomes an error response.
func (h Handlers) PanicGuarded(log *slog.Logger) Handlers {
	contained := Handlers{}
	for method, handle := range h {
		contained[method] = func(ctx context.Context, in json.RawMessage) (out any, bulk []byte, _ error) {
			err := panicguard.Call(log, func() (err error) {
				out, bulk, err = handle(ctx, in)
				return err
			})
			return out, bulk, err
		}
	}
	return contained
}

// Endpoint is one end of a connection. It is safe for concurrent use.
type Endpoint struct {
	frames *frameConn
	client *rpc.Client
	work   panicguard.Group
}

// Open begins to answer the calls that arrive on conn. Closing conn must end its reads and writes that are under way.
func Open(conn io.ReadWriteCloser, h Handlers) *Endpoint {
	e := &Endpoint{frames: newFrameConn(conn)}
	e.client = rpc.NewClientWithCodec(&clientCodec{frameConn: e.frames})
	server := rpc.NewServer()
	if err := server.RegisterName("End", &service{e.frames.open, h}); err != nil {
		panic(err) // service has no method that net/rpc accepts
	}
	e.work.Go(func() {
		defer e.Close()
		server.ServeCodec(&serverCodec{frameConn: e.frames})
	})
	e.work.Go(e.frames.receive)
	return e
}

// Done is closed when the connection has ended.
func (e *Endpoint) Done() <-chan struct{} { return e.frames.open.Done() }

// Close ends the connection. It does not wait.
func (e *Endpoint) Close() { e.frames.Close() }

// Wait returns when the connection has ended, and all handlers have returned.
func (e *Endpoint) Wait() { e.work.Wait() }

// Method is the name of a method, with the types of its argument and its result.
type Method[In, Out any] string

// Call calls the method at the other end.
func Call[In, Out any](e *Endpoint, m Method[In, Out], in In) (Out, error) {
	out, _, err := Fetch(e, m, in, nil)
	return out, err
}

// Fetch calls a method whose response is followed by raw bytes (the bulk). It reads these bytes into b, and returns
// their number.
func Fetch[In, Out any](e *Endpoint, m Method[In, Out], in In, b []byte) (out Out, n int, err error) {
	q := Request{Method: string(m)}
	if q.In, err = json.Marshal(in); err != nil {
		return out, 0, fmt.Errorf("encoding the call %s: %w", m, err)
	}
	a := Response{bulk: b}
	if err := e.client.Call("End.Do", &q, &a); err != nil {
		e.Close()
		return out, 0, fmt.Errorf("%w: %w", ErrClosed, err)
	}
	if a.Failure != nil {
		return out, 0, a.Failure
	}
	if err := json.Unmarshal(a.Out, &out); err != nil {
		return out, 0, fmt.Errorf("decoding the answer to %s: %w", m, err)
	}
	return out, len(a.bulk), nil
}

// Handle registers fn in h as the handler of the method.
func Handle[In, Out any](h Handlers, m Method[In, Out], fn func(context.Context, In) (Out, error)) {
	HandleFetch(h, m, func(ctx context.Context, in In) (Out, []byte, error) {
		out, err := fn(ctx, in)
		return out, nil, err
	})
}

// HandleFetch registers fn as the handler of a method whose response is followed by raw bytes (the bulk). fn allocates
// the buffer for these bytes with block.Get, and this package returns it to the buffer pool.
func HandleFetch[In, Out any](h Handlers, m Method[In, Out], fn func(context.Context, In) (Out, []byte, error)) {
	h[string(m)] = func(ctx context.Context, raw json.RawMessage) (any, []byte, error) {
		var in In
		if err := json.Unmarshal(raw, &in); err != nil {
			return nil, nil, fmt.Errorf("decoding the call %s: %w", m, err)
		}
		return fn(ctx, in)
	}
}

// None is the argument or the result of a method that needs none.
type None struct{}

// Request and Response are the argument and the reply of every call. They are exported because net/rpc demands that.
type (
	Request struct {
		Method string          `json:"Method"`
		In     json.RawMessage `json:"In"`
	}
	Response struct {
		Out     json.RawMessage `json:"Out,omitempty"`
		Failure *remoteError    `json:"Failure,omitempty"`
		bulk    []byte
	}
)

// service is the receiver that is registered with net/rpc. It dispatches each call to its handler.
type service struct {
	ctx      context.Context
	handlers Handlers
}

// Do answers a call. Errors go into the response, because net/rpc would keep only their text.
func (s *service) Do(q *Request, a *Response) error {
	handle := s.handlers[q.Method]
	if handle == nil {
		a.Failure = remoteErrorOf(fmt.Errorf("the call %.40q is not known at the other end", q.Method))
		return nil
	}
	out, bulk, err := handle(s.ctx, q.In)
	if err == nil {
		a.Out, err = json.Marshal(out)
	}
	if err != nil {
		a.Failure = remoteErrorOf(err)
		return nil
	}
	a.bulk = bulk
	return nil
}
