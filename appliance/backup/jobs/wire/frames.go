package wire

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"net/rpc"
	"sync"

	"github.com/pmsapp/pmsapp/internal/block"
)

// A frame is a request or a response. Numbers are big endian.
//
//	0  kind: 'Q' for a call, 'A' for an answer
//	1  the number of the call, 8 bytes
//	9  the length of the JSON, 4 bytes
//	13 the length of the bulk, 4 bytes
//	17 the JSON, and then the bulk
const (
	kindRequest  = 'Q'
	kindResponse = 'A'
	headSize     = 17
	maxJSON      = 256 << 20 // older releases send the catalog of a run in one message
)

var errMalformed = errors.New("a message is malformed or too long")

// frame is a frame whose bulk has not been read yet.
type frame struct {
	seq  uint64
	json []byte
	bulk int64
}

// frameConn sends frames, and sorts those that arrive by their kind.
type frameConn struct {
	conn    io.ReadWriteCloser
	in      *bufio.Reader // belongs to the client's codec from a response until bulkRead, and otherwise to receive
	sending sync.Mutex    // held while a frame is written

	requests, responses chan frame
	bulkRead            chan struct{} // signals that the bulk of a response was read; buffered for one

	open context.Context // ends with Close
	end  context.CancelFunc
}

func newFrameConn(conn io.ReadWriteCloser) *frameConn {
	f := &frameConn{conn: conn, in: bufio.NewReader(conn), requests: make(chan frame), responses: make(chan frame),
		bulkRead: make(chan struct{}, 1)}
	f.open, f.end = context.WithCancel(context.Background())
	return f
}

// Close ends the connection.
func (f *frameConn) Close() error {
	f.end()
	return f.conn.Close()
}

// send writes a frame. If that fails, the connection ends, since the other end cannot find the next frame.
func (f *frameConn) send(kind byte, seq uint64, v any, bulk []byte) error {
	body, err := json.Marshal(v)
	if err == nil && len(body) > maxJSON {
		err = errMalformed
	}
	if err == nil {
		b := binary.BigEndian.AppendUint64(append(make([]byte, 0, headSize+len(body)), kind), seq)
		b = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(b, uint32(len(body))), uint32(len(bulk)))
		f.sending.Lock()
		if _, err = f.conn.Write(append(b, body...)); err == nil && len(bulk) > 0 {
			_, err = f.conn.Write(bulk)
		}
		f.sending.Unlock()
	}
	if err != nil {
		f.Close()
	}
	return err
}

// receive passes frames to the codecs until the connection ends, or a frame is malformed.
func (f *frameConn) receive() {
	defer close(f.requests)
	defer close(f.responses)
	defer f.Close()
	for {
		kind, fr, err := readFrame(f.in)
		if err != nil {
			return
		}
		to := f.requests
		if kind == kindResponse {
			to = f.responses
		}
		select {
		case to <- fr:
		case <-f.open.Done():
			return
		}
		if kind == kindResponse {
			<-f.bulkRead
		}
	}
}

// readFrame reads a frame up to its bulk.
func readFrame(r io.Reader) (kind byte, fr frame, err error) {
	var head [headSize]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return 0, fr, err
	}
	kind, fr.seq = head[0], binary.BigEndian.Uint64(head[1:])
	n := int64(binary.BigEndian.Uint32(head[9:]))
	fr.bulk = int64(binary.BigEndian.Uint32(head[13:]))
	if n > maxJSON || kind != kindResponse && (kind != kindRequest || fr.bulk > 0) {
		return 0, fr, errMalformed
	}
	// Memory grows with the bytes that arrive, and not with the length that the sender has announced.
	if fr.json, err = io.ReadAll(io.LimitReader(r, n)); err == nil && int64(len(fr.json)) < n {
		err = io.ErrUnexpectedEOF
	}
	return kind, fr, err
}

// clientCodec implements rpc.ClientCodec.
type clientCodec struct {
	*frameConn
	now frame
}

func (c *clientCodec) WriteRequest(r *rpc.Request, q any) error {
	return c.send(kindRequest, r.Seq, q, nil)
}

func (c *clientCodec) ReadResponseHeader(r *rpc.Response) error {
	var ok bool
	if c.now, ok = <-c.responses; !ok {
		return io.EOF
	}
	r.Seq = c.now.seq
	return nil
}

func (c *clientCodec) ReadResponseBody(reply any) (err error) {
	defer func() {
		if err != nil {
			c.Close()
		}
		c.bulkRead <- struct{}{}
	}()
	a, expected := reply.(*Response)
	if !expected || c.now.bulk > int64(len(a.bulk)) {
		return errMalformed
	}
	a.bulk = a.bulk[:c.now.bulk]
	if _, err := io.ReadFull(c.in, a.bulk); err != nil {
		return err
	}
	return json.Unmarshal(c.now.json, a)
}

// serverCodec implements rpc.ServerCodec.
type serverCodec struct {
	*frameConn
	now frame
}

func (c *serverCodec) ReadRequestHeader(r *rpc.Request) error {
	var ok bool
	if c.now, ok = <-c.requests; !ok {
		return io.EOF
	}
	r.ServiceMethod, r.Seq = "End.Do", c.now.seq
	return nil
}

func (c *serverCodec) ReadRequestBody(q any) error { return json.Unmarshal(c.now.json, q) }

func (c *serverCodec) WriteResponse(r *rpc.Response, reply any) error {
	a, ok := reply.(*Response)
	if !ok { // the call could not be decoded
		return c.Close()
	}
	if len(a.bulk) > 0 {
		defer block.Put(a.bulk)
	}
	return c.send(kindResponse, r.Seq, a, a.bulk)
}
