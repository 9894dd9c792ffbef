package porttest

import (
	"errors"
	"net"
	"syscall"
	"testing"
)

func TestReserve(t *testing.T) {
	addr := Reserve(t, "127.0.0.1")
	for range 2 {
		if _, err := net.Dial("tcp", addr); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Fatal("nothing listens:", err)
		}
		l, err := net.Listen("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		c, err := net.Dial("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		c.Close()
		l.Close()
	}
	// A socket that does not ask to share the port shows that it is still taken.
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Close(fd)
	at, _ := net.ResolveTCPAddr("tcp", addr)
	if err := syscall.Bind(fd, &syscall.SockaddrInet4{Port: at.Port}); !errors.Is(err, syscall.EADDRINUSE) {
		t.Error("the port is free:", err)
	}
}
