package vip

import (
	"context"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/internal/await/tick"
	"github.com/pmsapp/pmsapp/internal/ioloop"
)

// userTimeout is how long a client may leave data unacknowledged before its connection is closed. It is set as
// TCP_USER_TIMEOUT, so it also removes the orphaned connections of a process that has exited. Without it, such a
// connection could linger in the kernel of a former leader until that node leads again. A client that reconnects from
// the same port, as Linux' NFS client always does, would then get neither an answer nor a reset for about two minutes.
//
// The same limit applies to iSCSI hosts. A host that was disconnected for longer, for example by a switch, gets a reset
// for the first data that it sends after it is back (TestCutOff). It then logs in again and repeats its open commands.
// Its own timeouts would make it do the same after 10 s (Linux) or 25 s (ESXi). If the host is dead, closing the
// connection frees the memory that its reads occupy in the target.
const userTimeout = 5 * time.Second

// watchEvery is how often the connections are checked for clients that accept no data. Several checks must fit into
// userTimeout, so that the timeout is lifted for such a client before it expires.
const watchEvery = time.Second

// Listen listens for TCP connections that are closed if sent data is not acknowledged for 5 s. A client that
// acknowledges data but has a zero receive window keeps its connection as long as it answers: it may be a slow reader,
// or a virtual machine that is paused with reads in flight.
func Listen(addr string) (net.Listener, error) { return listen(addr, false) }

// listen does the work of Listen. If the parameter early is true, it sets IP_FREEBIND, so that the machine need not
// have the address yet.
func listen(addr string, early bool) (net.Listener, error) {
	c := net.ListenConfig{Control: func(_, _ string, raw syscall.RawConn) error {
		if early { // If this fails, the socket cannot be bound now, and is opened when the address is there.
			_ = raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_FREEBIND, 1) })
		}
		return setUserTimeout(raw, userTimeout)
	}}
	c.SetMultipathTCP(false) // its sockets lack options of TCP
	l, err := c.Listen(context.Background(), "tcp", addr)
	if err != nil {
		return nil, err
	}
	w := &listener{Listener: l, quit: make(chan struct{})}
	w.work.Go(w.watch)
	return w, nil
}

// listener is a TCP listener that periodically adjusts TCP_USER_TIMEOUT on the connections that it has accepted
// (adjustTimeout). Accept returns an *ioloop.Socket.
type listener struct {
	net.Listener
	quit chan struct{}
	once sync.Once
	work sync.WaitGroup

	mu  sync.Mutex // guards all
	all []*acceptedConn
}

// acceptedConn is an open connection.
type acceptedConn struct {
	syscall.RawConn
	full bool // its client has a zero receive window, so only an unanswered probe ends the connection
}

func (l *listener) Accept() (net.Conn, error) {
	tcp, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := ioloop.Adopt(tcp)
	if raw, err := c.SyscallConn(); err == nil {
		l.mu.Lock()
		l.all = append(l.all, &acceptedConn{RawConn: raw})
		l.mu.Unlock()
	}
	return c, nil
}

// SyscallConn implements syscall.Conn.
func (l *listener) SyscallConn() (syscall.RawConn, error) {
	return l.Listener.(*net.TCPListener).SyscallConn()
}

func (l *listener) Close() error {
	err := l.Listener.Close()
	l.once.Do(func() { close(l.quit) })
	l.work.Wait()
	return err
}

// watch checks the connections until the listener is closed, and forgets those that are closed.
func (l *listener) watch() {
	ticker := tick.New(watchEvery)
	for {
		select {
		case <-l.quit:
			return
		case <-ticker.Next():
		}
		l.mu.Lock()
		l.all = slices.DeleteFunc(l.all, func(a *acceptedConn) bool { return a.adjustTimeout() != nil })
		l.mu.Unlock()
	}
}

// adjustTimeout switches TCP_USER_TIMEOUT off while the client has a zero receive window, and on again afterwards. The
// option would otherwise end the connection of such a client, as if it were silent. It returns an error if the
// connection is closed.
func (a *acceptedConn) adjustTimeout() error {
	var info *unix.TCPInfo
	var err error
	if cerr := a.Control(func(fd uintptr) {
		info, err = unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
	}); cerr != nil {
		return cerr
	}
	if err != nil {
		return err
	}
	full := hasZeroWindow(info)
	if full == a.full {
		return nil
	}
	a.full = full
	if full {
		return setUserTimeout(a, 0)
	}
	return setUserTimeout(a, userTimeout)
}

// hasZeroWindow reports whether a client has acknowledged everything and accepts no more. If the kernel has probed the
// client's window (RFC 9293, 3.8.6.1) and got no answer, the client counts as silent: then the kernel ends the
// connection with the next probe.
func hasZeroWindow(i *unix.TCPInfo) bool {
	return i.Notsent_bytes > 0 && i.Unacked == 0 && i.Probes == 0
}

// setUserTimeout sets TCP_USER_TIMEOUT (RFC 5482), which accepted connections inherit. 0 stands for the kernel's
// default.
func setUserTimeout(raw syscall.RawConn, d time.Duration) error {
	var err error
	if cerr := raw.Control(func(fd uintptr) {
		err = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(d.Milliseconds()))
	}); cerr != nil {
		return cerr
	}
	return err
}
