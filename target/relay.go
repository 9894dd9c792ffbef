package target

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"time"

	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/internal/sendbuffer"
)

// A relay copies the bytes of an initiator's connection to another node and back, and executes nothing. "Relays" in
// DESIGN.md argues why that is safe.

// Route says to which node a login is relayed.
type Route struct {
	// Dial connects to the other node. The connection must use TLS, with this node's certificate.
	Dial func(ctx context.Context) (net.Conn, error)
	// Valid is cancelled when the login should no longer go to that node. The relay then ends.
	Valid context.Context
	// Answered is called when the other node has begun to answer the login. It may be nil.
	Answered func()
	// Release is called exactly once, when the route is no longer used.
	Release func()
}

const (
	// maxFirstRequests limits how many Login Request PDUs an initiator may use to send its initiator and target names.
	// With more, the login cannot be relayed.
	maxFirstRequests = 8
	// asyncDropGrace is how long a relay keeps forwarding bytes to the initiator after Route.Valid was cancelled. The
	// other node learns of the change at about the same time, and sends an async drop message. That message should get
	// through, because initiators reconnect sooner after it than after a TCP reset.
	asyncDropGrace = 50 * time.Millisecond
	// relayBuffer is how many bytes a relay copies at once in each direction.
	relayBuffer = 64 << 10
)

var (
	// errRelayed says that this node stops processing a login, because it has relayed the connection to another node.
	errRelayed = errors.New("target: the login is relayed")
	// errNotRelayable refuses an initiator that pipelines its login requests, or sends more than maxFirstRequests of
	// them.
	errNotRelayable = &Refusal{Status: iscsi.LoginInitiatorError, Why: "its login cannot be passed on to another node"}
)

// relay joins two connections: the initiator's connection to this node, and this node's connection to the node that
// handles the login.
type relay struct {
	route       *Route
	host, other net.Conn
	valid       context.Context // ends with the route, or when the server shuts down
	end         context.CancelFunc
	answer      []byte // the beginning of what the other node has sent for the initiator
}

// route returns the route of a login, or nil if this node has to answer it.
func (l *pendingLogin) route() *Route {
	if l.srv.cfg.Route == nil || l.login.Relay != "" || l.login.Certified != "" {
		return nil
	}
	return l.srv.cfg.Route(l.login)
}

// connectRelay passes the beginning of a login on to another node, and waits until that node answers. Then it sets
// l.relay and returns errRelayed. If the other node does not answer, it returns a temporary refusal. The initiator has
// noticed nothing of the attempt, so the login can be retried with another route.
func (l *pendingLogin) connectRelay(to *Route) error {
	if len(l.firstRequests) > maxFirstRequests || l.reader.Buffered() > 0 {
		to.Release()
		return errNotRelayable
	}
	r := &relay{route: to, host: l.conn}
	r.valid, r.end = context.WithCancel(to.Valid)
	go func() { // ends with r.valid, which close ends
		select {
		case <-l.srv.quit:
			r.end()
		case <-r.valid.Done():
		}
	}()
	if err := r.open(l); err != nil {
		r.close()
		l.srv.log.Debug("a login is not relayed yet", "target", l.login.Target, "err", err)
		return &Refusal{Status: iscsi.LoginUnavailable, Temporary: true, RetrySoon: true,
			Why: "the node that serves its volume does not answer"}
	}
	if to.Answered != nil {
		to.Answered()
	}
	l.relay = r
	return errRelayed
}

// open connects to the other node, sends it the initiator's addresses and the Login Requests received so far, and waits
// for the first byte of the response to the last request.
func (r *relay) open(l *pendingLogin) (err error) {
	ctx, cancel := context.WithDeadline(r.valid, l.deadline)
	defer cancel()
	other, err := r.route.Dial(ctx)
	if err != nil {
		return err
	}
	r.other = other
	stop := context.AfterFunc(ctx, func() { other.Close() })
	defer func() {
		if !stop() {
			err = context.Cause(ctx)
		}
	}()
	reader, writer := iscsi.NewReader(other), iscsi.NewWriter(other)
	if err := writeOrigin(writer, l.login); err != nil {
		return err
	}
	for i, p := range l.firstRequests {
		if i > 0 { // Skip the response to the previous request: this node has sent an identical one.
			if _, err := reader.Next(); err != nil {
				return err
			}
			if err := reader.Discard(); err != nil {
				return err
			}
		}
		if err := errors.Join(writer.Write(&p.BHS, nil, p.Data), writer.Flush()); err != nil {
			return err
		}
	}
	r.answer = make([]byte, 1)
	_, err = io.ReadFull(other, r.answer)
	return err
}

// run copies bytes in both directions until one side or the route ends.
func (r *relay) run(l *pendingLogin) {
	log := l.srv.log.With("remote", l.login.Remote.String(), "initiator", l.login.Initiator, "target", l.login.Target)
	log.Info("relay begins")
	r.host.SetDeadline(time.Time{})
	// This node does not see when a relayed login succeeds. But the other node closes the connection if the login times
	// out, so a connection that is still open after the login timeout counts as logged in.
	defer time.AfterFunc(l.limit, func() { l.srv.markLoggedIn(l) }).Stop()
	context.AfterFunc(r.valid, func() {
		last := time.Now().Add(asyncDropGrace)
		r.other.SetDeadline(last)
		r.host.SetWriteDeadline(last)
	})
	left := make(chan struct{})
	go func() {
		defer close(left)
		// Close r.other only if reading from the initiator has failed. If writing to r.other has failed, an async drop
		// message from the other node may still be waiting to be read from it.
		if readErr, _ := copyStream(r.other, r.host); readErr != nil {
			r.other.Close()
		}
	}()
	_, writeErr := r.host.Write(r.answer)
	var readErr error
	if writeErr == nil {
		readErr, writeErr = copyStream(sendbuffer.NewForwarder(r.host, r.other), r.other)
	}
	if c, ok := r.host.(interface{ SetLinger(int) error }); ok && readErr != io.EOF {
		c.SetLinger(0) // a reset makes the initiator log in again at once
	}
	log.Info("relay ended", "cause", cmp.Or(context.Cause(r.route.Valid), readErr, writeErr))
	r.host.Close()
	r.close()
	<-left
}

// copyStream copies bytes until one of the two connections fails or ends.
func copyStream(to io.Writer, from io.Reader) (readErr, writeErr error) {
	buf := make([]byte, relayBuffer)
	for readErr == nil && writeErr == nil {
		var n int
		if n, readErr = from.Read(buf); n > 0 {
			_, writeErr = to.Write(buf[:n])
		}
	}
	return readErr, writeErr
}

func (r *relay) close() {
	if r.other != nil {
		r.other.Close()
	}
	r.end()
	r.route.Release()
}
