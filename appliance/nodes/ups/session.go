package ups

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/internal/textfile"
)

// queryTimeout is how long a query may take, including a login before it.
const queryTimeout = 3 * time.Second

// errLogin is returned if the server refuses the login. The server answers queries all the same.
var errLogin = errors.New("the server of the UPS refuses the login of this node, and would not wait for it when the " +
	"power ends")

// Login has the credentials of a node at NUT's server. The server waits for nodes that are logged in: before it
// switches the UPS off, it gives them some seconds (HOSTSYNC in upsmon.conf(5)), until they have logged out.
type Login struct {
	User         string // as in upsd.users; empty: the node does not log in
	PasswordFile string // read again for each login
	Password     string // used if there is no PasswordFile
}

func (l Login) password() (string, error) {
	if l.PasswordFile == "" {
		return l.Password, nil
	}

	return textfile.ReadText(l.PasswordFile)
}

// Session asks for the status of a UPS. With a Login it keeps its connection open, otherwise it makes a new one for
// each query. Its methods must not be called concurrently.
type Session struct {
	name  config.UPSName
	login Login
	conn  net.Conn // nil: there is no connection
	lines *bufio.Reader
	// The field refused says why the login at the NUT server has failed on this connection. It is nil if no login has
	// failed.
	refused error
}

// NewSession returns a Session that has not connected yet.
func NewSession(n config.UPSName, l Login) *Session { return &Session{name: n, login: l} }

// query returns the flags of the UPS. The result refused is an errLogin if the NUT server answers queries but has
// refused the login. That server would not wait for this node before it cuts the power.
func (s *Session) query(ctx context.Context) (flags []string, refused, err error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	kept := s.conn != nil
	flags, err = s.queryOnce(ctx)
	if err != nil && kept && ctx.Err() == nil { // the server may have restarted since the last query
		flags, err = s.queryOnce(ctx)
	}
	refused = s.refused
	if s.login.User == "" || refused != nil {
		s.drop()
	}
	return flags, refused, err
}

// queryOnce asks over the existing connection, or over a new one. It closes the connection if there is an error.
func (s *Session) queryOnce(ctx context.Context) (flags []string, err error) {
	if s.conn == nil {
		if err := s.open(ctx); err != nil {
			return nil, err
		}
	}
	line, err := s.send(ctx, "GET VAR "+s.name.UPS+" ups.status")
	if err == nil {
		flags, err = parseStatus(line, s.name.UPS)
	}
	if err != nil {
		s.drop()
	}
	return flags, err
}

// open connects, and logs in if the session has a Login. If the server refuses the login, the connection can still be
// used for queries.
func (s *Session) open(ctx context.Context) (err error) {
	s.refused = nil
	if s.conn, err = (&net.Dialer{}).DialContext(ctx, "tcp", s.name.Server); err != nil {
		s.conn = nil // a nil interface, not one that contains a nil pointer
		return err
	}
	s.lines = bufio.NewReaderSize(s.conn, maxLine)
	if s.login.User == "" {
		return nil
	}
	password, err := s.login.password()
	if err != nil {
		s.refused = fmt.Errorf("%w: %w", errLogin, err)
		return nil
	}
	for _, line := range []string{"USERNAME " + quote(s.login.User),
		"PASSWORD " + quote(strings.TrimRight(password, "\r\n")), "LOGIN " + s.name.UPS} {
		answer, err := s.send(ctx, line)
		if err != nil {
			s.drop()
			return err
		}
		if why, no := strings.CutPrefix(answer, "ERR "); no {
			s.refused = fmt.Errorf("%w: %w", errLogin, serverError(why))
			return nil
		}
	}
	return nil
}

// send sends a line, and returns the answer. The deadline of ctx applies, but cancelling ctx does not interrupt it. So
// when Watch returns, the connection stays usable, and the server still waits for this node.
func (s *Session) send(ctx context.Context, line string) (string, error) {
	if until, ok := ctx.Deadline(); ok {
		if err := s.conn.SetDeadline(until); err != nil {
			return "", err
		}
	}
	if _, err := fmt.Fprintf(s.conn, "%s\n", line); err != nil {
		return "", err
	}
	answer, err := s.lines.ReadSlice('\n')
	if err != nil {
		return "", fmt.Errorf("the server's answer: %w", err)
	}
	return strings.TrimSpace(string(answer)), nil
}

func (s *Session) drop() {
	if s.conn != nil {
		s.conn.Close()
		s.conn = nil
	}
}

// Close logs out, so that the server does not wait for this node any more.
func (s *Session) Close() {
	if s.conn != nil {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		s.send(ctx, "LOGOUT") // an error does not matter: closing the connection also logs out
	}
	s.drop()
}

// quote writes a word in the form that the server reads (RFC 9271, 4.2): in quotes if it has other characters than
// letters and digits. A "#" needs a backslash even there, or the server does not answer the line.
func quote(word string) string {
	if word != "" && !strings.ContainsFunc(word, func(r rune) bool {
		return (r < '0' || r > '9') && (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && r != '-' && r != '_'
	}) {
		return word
	}
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "#", `\#`, "\n", "").Replace(word) + `"`
}
