package ups

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/internal/textfile/savedtest"
)

// server speaks NUT's protocol for one UPS. Like upsd it counts the clients that are logged in; the real server waits
// for them before it switches the UPS off.
type server struct {
	l      net.Listener
	answer atomic.Value // the answer to GET VAR, a string
	logins atomic.Int32 // how many clients are logged in now
	asked  atomic.Int32 // how many queries were received
	conns  atomic.Int32 // how many connections were made in total

	mu   sync.Mutex // guards open
	open []net.Conn
}

func newServer(t *testing.T) *server {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &server{l: l}
	t.Cleanup(func() { l.Close(); s.restart() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			s.conns.Add(1)
			s.mu.Lock()
			s.open = append(s.open, c)
			s.mu.Unlock()
			go s.serve(c)
		}
	}()
	return s
}

// restart closes all connections.
func (s *server) restart() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.open {
		c.Close()
	}
	s.open = nil
}

func (s *server) serve(c net.Conn) {
	defer c.Close()
	user, password, in := "", "", false
	defer func() {
		if in {
			s.logins.Add(-1)
		}
	}()
	for lines := bufio.NewScanner(c); lines.Scan(); {
		switch word, rest, _ := strings.Cut(lines.Text(), " "); {
		case lines.Text() == "GET VAR ups ups.status":
			s.asked.Add(1)
			answer := s.answer.Load().(string)
			if fmt.Fprint(c, answer); !strings.HasSuffix(answer, "\n") {
				return
			}
		case word == "USERNAME":
			user = rest
			fmt.Fprintln(c, "OK")
		case word == "PASSWORD":
			password = rest
			fmt.Fprintln(c, "OK")
		case word == "LOGIN" && user == "node" && password == `"a \"secret\" \#1"` && rest == "ups":
			in = true
			s.logins.Add(1)
			fmt.Fprintln(c, "OK")
		case word == "LOGOUT":
			fmt.Fprintln(c, "OK Goodbye")
			return
		default:
			fmt.Fprintln(c, "ERR ACCESS-DENIED")
		}
	}
}

func (s *server) name(t *testing.T) config.UPSName {
	n, err := config.ParseUPSName("ups@" + s.l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func secret(t *testing.T, is string) string {
	file := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(file, []byte(is), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// eventually waits for a condition.
func eventually(t *testing.T, what string, is func() bool) {
	t.Helper()
	for end := time.Now().Add(10 * time.Second); !is(); {
		if time.Now().After(end) {
			t.Fatal("waited in vain for ", what)
		}
		select {
		case <-t.Context().Done():
		case <-time.After(time.Millisecond):
		}
	}
}

// TestWatch: the responses of a UPS are reported as changes. The server waits for a node that has logged in until the
// node's session is closed, not only until the watch ends. This also holds after a restart of the server.
func TestWatch(t *testing.T) {
	s := newServer(t)
	s.answer.Store("VAR ups ups.status \"OL\"\n")
	session := NewSession(s.name(t), Login{User: "node", PasswordFile: secret(t, "a \"secret\" #1\n")})
	ctx, cancel := context.WithCancel(t.Context())
	news, ended := make(chan Change, 10), make(chan struct{})
	go func() {
		Watch(ctx, Config{Session: session, Every: time.Millisecond, Notify: func(n Change, _ error) { news <- n },
			Refused: func(err error) { t.Error("refused:", err) }})
		close(ended)
	}()
	eventually(t, "the login", func() bool { return s.logins.Load() == 1 && s.asked.Load() > 2 })
	if n := s.conns.Load(); n != 1 {
		t.Error(n, "connections")
	}
	s.restart()
	eventually(t, "another login", func() bool { return s.logins.Load() == 1 && s.conns.Load() == 2 })
	s.answer.Store("VAR ups ups.status \"OB DISCHRG\"\n")
	if n := <-news; n != OnBattery {
		t.Error(n)
	}
	s.answer.Store("VAR ups ups.status \"OB LB\"\n")
	if n := <-news; n != Ending {
		t.Error(n)
	}
	cancel()
	<-ended
	if s.logins.Load() != 1 {
		t.Error("NUT does not wait for a node whose volumes are not closed yet")
	}
	session.Close()
	eventually(t, "the logout", func() bool { return s.logins.Load() == 0 })
}

// TestSavedPassword: the password is taken in all forms in which people save a file.
func TestSavedPassword(t *testing.T) {
	for form, saved := range savedtest.Files("a \"secret\" #1\n") {
		s := newServer(t)
		s.answer.Store("VAR ups ups.status \"OL\"\n")
		session := NewSession(s.name(t), Login{User: "node", PasswordFile: secret(t, saved)})
		ctx, cancel := context.WithCancel(t.Context())
		var watching sync.WaitGroup
		watching.Go(func() {
			Watch(ctx, Config{Session: session, Every: time.Millisecond, Notify: func(Change, error) {},
				Refused: func(err error) { t.Error(form, err) }})
		})
		eventually(t, "the login with "+form, func() bool { return s.logins.Load() == 1 })
		cancel()
		watching.Wait()
		session.Close()
	}
}

// TestRefused: a server that refuses the login still reports the status. The refusal is reported once.
func TestRefused(t *testing.T) {
	s := newServer(t)
	s.answer.Store("VAR ups ups.status \"OB\"\n")
	for what, file := range map[string]string{"a wrong password": secret(t, "wrong"), "no file": "/does/not/exist"} {
		session := NewSession(s.name(t), Login{User: "node", PasswordFile: file})
		ctx, cancel := context.WithCancel(t.Context())
		before, ended := s.asked.Load(), make(chan struct{})
		var reported []error
		heard := None
		go func() {
			Watch(ctx, Config{Session: session, Every: time.Millisecond, Notify: func(n Change, _ error) { heard = n },
				Refused: func(err error) { reported = append(reported, err) }})
			close(ended)
		}()
		eventually(t, "questions", func() bool { return s.asked.Load()-before > 2 })
		cancel()
		<-ended
		if len(reported) != 1 || !errors.Is(reported[0], errLogin) || heard != OnBattery {
			t.Errorf("%s: told %v, heard %v", what, reported, heard)
		}
	}
}

// TestAwaitMains: AwaitMains returns when the mains are back, or when its context ends.
func TestAwaitMains(t *testing.T) {
	s := newServer(t)
	s.answer.Store("VAR ups ups.status \"OB LB\"\n")
	done := make(chan struct{})
	go func() {
		AwaitMains(t.Context(), Config{Session: NewSession(s.name(t), Login{}), Every: time.Millisecond})
		close(done)
	}()
	eventually(t, "questions", func() bool { return s.asked.Load() > 3 })
	select {
	case <-done:
		t.Fatal("a node would serve on a low battery")
	default:
	}
	s.answer.Store("VAR ups ups.status \"OL CHRG\"\n")
	<-done
}
