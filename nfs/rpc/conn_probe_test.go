package rpc

import (
	"context"
	"net"
	"net/netip"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// TestAnswers: an idle client answers a probe. One that has closed its connection, or is silent like a machine without
// power, does not.
func TestAnswers(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	f := start(t, Limits{})
	defer f.srv.Shutdown(context.Background())
	client, err := (&net.Dialer{KeepAlive: -1}).Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	accepted, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	f.srv.start(accepted)
	answers := func(within time.Duration, matches bool) bool {
		ctx, cancel := context.WithTimeout(t.Context(), within)
		defer cancel()
		return f.srv.IsClientAlive(ctx, func(_, _ netip.Addr) bool { return matches })
	}
	if answers(time.Hour, false) {
		t.Error("a client without a connection answers")
	}
	if !answers(10*time.Second, true) { // The usual probes begin after 15 s.
		t.Error("an idle client does not answer")
	}
	withSocket(client, func(fd int) {
		// No packet has this minimum TTL, so the socket drops them all. A socket filter could need root.
		err = unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_MINTTL, 255)
	})
	if err != nil || answers(1200*time.Millisecond, true) {
		t.Error("a silent client answers:", err)
	}
	client.Close()
	if answers(time.Hour, true) {
		t.Error("a client that has closed its connection answers")
	}
}
