package ups

import (
	"errors"
	"fmt"
	"net"
	"strings"
)

// ErrName is returned for a name that does not have the form UPS@HOST or UPS@HOST:PORT.
var ErrName = errors.New("a UPS is named as NUT does it: its name, @, and the host of its server, as in ups@10.0.0.5")

// usualPort is the default port of NUT's server (RFC 9271, 2).
const usualPort = "3493"

// maxLine is how long a line of an answer may be, in bytes.
const maxLine = 1024

// Name identifies a UPS, and the NUT server that monitors it.
type Name struct {
	UPS    string
	Server string // host:port
}

// Parse reads a name in the form that NUT's own programs use: UPS@HOST or UPS@HOST:PORT. The error is ErrName.
func Parse(s string) (Name, error) {
	name, host, ok := strings.Cut(s, "@")
	if !ok || name == "" || host == "" || strings.ContainsFunc(name, func(r rune) bool {
		return r <= ' ' || r > '~' || r == '"'
	}) {
		return Name{}, fmt.Errorf("%q: %w", s, ErrName)
	}
	if _, _, err := net.SplitHostPort(host); err != nil {
		host = net.JoinHostPort(strings.Trim(host, "[]"), usualPort)
	}
	if h, port, err := net.SplitHostPort(host); err != nil || h == "" || port == "" {
		return Name{}, fmt.Errorf("%q: %w", s, ErrName)
	}
	return Name{UPS: name, Server: host}, nil
}

func (n Name) String() string { return n.UPS + "@" + n.Server }

// status reads the answer to GET VAR. It returns the status flags of the UPS, such as OB and LB (RFC 9271, 5.1).
func status(line, name string) ([]string, error) {
	if why, refused := strings.CutPrefix(line, "ERR "); refused {
		return nil, serverError(why)
	}
	value, ok := strings.CutPrefix(line, "VAR "+name+` ups.status "`)
	if value, ok2 := strings.CutSuffix(value, `"`); ok && ok2 {
		return strings.Fields(value), nil
	}
	return nil, fmt.Errorf("the server does not speak NUT's protocol: it answered %.60q", line)
}

// serverError explains an error code of the server (RFC 9271, 4.3).
func serverError(code string) error {
	code, _, _ = strings.Cut(code, " ")
	switch code {
	case "UNKNOWN-UPS":
		return errors.New("the server knows no UPS of that name: upsc -l lists them")
	case "DATA-STALE", "DRIVER-NOT-CONNECTED":
		return errors.New("the server gets no data from the UPS: check its driver and its cable")
	case "ACCESS-DENIED":
		return errors.New("the server does not answer this node: see its upsd.conf, and for a login its upsd.users")
	}
	return fmt.Errorf("the server refuses to answer: %.60q", code)
}
