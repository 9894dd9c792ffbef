package vsphere

import (
	"bufio"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"strings"

	"golang.org/x/term"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/input"
	"github.com/pmsapp/pmsapp/internal/panicguard"
)

// Fingerprint formats the SHA-256 digest of a certificate as the console of a host shows it.
func Fingerprint(digest [sha256.Size]byte) string {
	return strings.ReplaceAll(fmt.Sprintf("% X", digest), " ", ":")
}

// parseHost reads HOST or HOST=FINGERPRINT. HOST may also be the URL of the host's web interface.
func parseHost(arg string) (h HostConfig, err error) {
	address, pin, isPinned := strings.Cut(arg, "=")
	if rest, isURL := strings.CutPrefix(address, "https://"); isURL {
		address, _, _ = strings.Cut(rest, "/")
	}

	address = input.WithoutPrefix(address)
	if u, err := url.Parse("https://" + address); err != nil || u.Host != address || u.Hostname() == "" ||
		strings.Count(address, ":") > 1 && address[0] != '[' {
		return h, fmt.Errorf("%q is not the address of a host, such as 192.168.1.21, esx1:443 or [fd00::21]", address)
	}
	h.Address = strings.ToLower(address)
	if isPinned {
		digest, err := hex.DecodeString(strings.ReplaceAll(pin, ":", ""))
		if err != nil || len(digest) != sha256.Size {
			return h, fmt.Errorf("%q is not a SHA-256 fingerprint, which has 64 hexadecimal digits", pin)
		}
		h.Fingerprint = Fingerprint([sha256.Size]byte(digest))
	}
	return h, nil
}

// prompter asks the admin for passwords, and whether to trust certificates.
type prompter struct {
	*env
	lines    *bufio.Reader
	terminal *os.File // nil: the input is no terminal
	typed    string   // the latest password that was given
}

func newPrompter(e *env) *prompter {
	p := &prompter{env: e, lines: bufio.NewReader(e.In)}
	if f, is := e.In.(*os.File); is && term.IsTerminal(int(f.Fd())) {
		p.terminal = f
	}
	return p
}

// tryHost completes the fingerprint and the password of a host, and logs in once.
func (p *prompter) tryHost(h *HostConfig) error {
	host, err := p.connect(h)
	if fault, is := errors.AsType[*Fault](err); is && fault.Cause == api.HostCertificate {
		if err := p.confirm(h.Address, fault.Detail); err != nil {
			return err
		}
		h.Fingerprint = fault.Detail
		host, err = p.connect(h)
	}
	if err != nil {
		return err
	}
	err = p.askPassword(h)
	ctx, cancel := context.WithTimeout(p.ctx, callTimeout)
	defer cancel()
	defer host.Close(ctx)
	if err != nil {
		return err
	}
	return host.Login(ctx, h.User, h.Password)
}

func (p *prompter) connect(h *HostConfig) (Host, error) {
	ctx, cancel := context.WithTimeout(p.ctx, dialTimeout)
	defer cancel()
	return p.dial(ctx, h.Address, h.Fingerprint)
}

func (p *prompter) confirm(address, fingerprint string) error {
	if p.terminal == nil {
		return fmt.Errorf("its certificate is not confirmed: if the host's console shows the same fingerprint, name "+
			"the host as %s=%s", address, fingerprint)
	}
	answer, err := p.ask(
		fmt.Sprintf("The certificate of %s has the SHA-256 fingerprint\n  %s\nDoes the host's console "+
			"show the same, under View Support Information? [y/N] ", address, fingerprint), false)
	if answer = strings.ToLower(strings.TrimSpace(answer)); err == nil && answer != "y" && answer != "yes" {
		return errors.New("its certificate is not confirmed")
	}
	return err
}

// askPassword reads one line. An empty one stands for the password that was given last, or else for the stored one.
func (p *prompter) askPassword(h *HostConfig) error {
	hint := ""
	if p.typed != "" {
		hint = " (Enter: the same)"
	} else if h.Password != "" {
		hint = " (Enter: as before)"
	}
	line, err := p.ask(fmt.Sprintf("Password of %s on %s%s: ", h.User, h.Address, hint), true)
	p.typed = cmp.Or(line, p.typed)
	if h.Password = cmp.Or(p.typed, h.Password); err == nil && h.Password == "" {
		return errors.New("there is no password: type it, or give it as a line on standard input")
	}
	return err
}

// ask reads a line, and shows the question only at a terminal. An interrupt ends the wait.
func (p *prompter) ask(question string, isSecret bool) (string, error) {
	read := func() (string, error) { return p.lines.ReadString('\n') }
	if p.terminal != nil {
		fd := int(p.terminal.Fd())
		if state, err := term.GetState(fd); err == nil {
			defer term.Restore(fd, state) // after an interrupt the echo would stay off
		}
		if fmt.Fprint(p.Err, question); isSecret {
			defer fmt.Fprintln(p.Err)
			read = func() (string, error) {
				b, err := term.ReadPassword(fd)
				return string(b), err
			}
		}
	}
	type answer struct {
		line string
		err  error
	}
	a, err := panicguard.RunDetached(p.ctx, func() answer {
		line, err := read()
		return answer{line, err}
	})
	if errors.Is(a.err, io.EOF) {
		a.err = nil
	}
	return strings.TrimRight(a.line, "\r\n"), cmp.Or(err, a.err)
}
