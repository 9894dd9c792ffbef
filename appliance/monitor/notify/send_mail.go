package notify

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/textproto"
	"net/url"
	"os"
	"regexp"
	"strconv"
	"strings"

	"github.com/wneessen/go-mail"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// Default ports of mail servers: for submission with STARTTLS (RFC 6409), and for TLS from the first byte (RFC 8314).
const (
	submission  = 587
	submissions = 465
)

func checkMail(r catalog.Receiver, u *url.URL) error {
	if strings.Trim(u.Path, "/") != "" || u.RawQuery != "" {
		return invalidSetting("url",
			"the address of a mail server is smtp://HOST:PORT or smtps://HOST:PORT, and no more")
	}
	if r.TokenURL == "" && (r.User == "") != (len(r.Secret) == 0) {
		return invalidSetting("user", "to log in to a mail server takes a user and a password")
	}
	if r.To == "" {
		return invalidSetting("to", "email needs a recipient: --to")
	}
	if err := mailbox("to", r.To); err != nil {
		return err
	}
	return mailbox("from", senderAddress(r))
}

// senderAddress returns the From address of a mail. If none is configured, it uses the recipient's address, which mail
// servers that check senders usually know. With an OAuth login the default is the login's mailbox instead, if one is
// configured, because an access token can send only as that mailbox.
func senderAddress(r catalog.Receiver) string {
	if r.From == "" && r.TokenURL != "" && r.User != "" {
		return r.User
	}
	return cmp.Or(r.From, r.To)
}

// loginOf returns the user or the mailbox with which a node logs in to the mail server.
func loginOf(r catalog.Receiver) string { return cmp.Or(r.User, senderAddress(r)) }

// ehloName returns the name with which a node greets a mail server (EHLO). Many servers refuse a name without a
// domain, so a short host name gets the domain of the sender: node1.example.com.
func ehloName(host, sender string) string {
	_, domain, _ := strings.Cut(sender, "@")
	if strings.Contains(host, ".") || !dnsName.MatchString(domain) {
		return host
	}
	if !dnsName.MatchString(host) || host == "localhost" {
		return domain
	}
	return host + "." + domain
}

// dnsName matches the names that ehloName may return. Domains with letters outside ASCII would have to be converted
// first. That is not worth the code, so the host's own name is sent instead.
var dnsName = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9.-]*[A-Za-z0-9])?$`)

// sendMail sends a message by mail, and never without TLS. It returns soon after ctx ends, even if the server does not
// answer.
func sendMail(ctx context.Context, r catalog.Receiver, m Message) error {
	msg, err := buildMail(r, m)
	if err != nil {
		return err
	}
	u, err := url.Parse(string(r.URL))
	if err != nil {
		return errors.New("the mail server's address is damaged")
	}
	token := ""
	if r.TokenURL != "" {
		if token, err = accessToken(ctx, r); err != nil {
			return err
		}
	}
	dial := mailDialer{secure: tlsOf(r, u.Hostname()), first: u.Scheme == "smtps", whole: ctx}
	defer dial.close()
	c, err := mail.NewClient(u.Hostname(), append(mailOptions(r, u, token, dial.secure),
		mail.WithDialContextFunc(dial.open))...)
	if err != nil {
		return fmt.Errorf("mail: %w", err)
	}
	server, err := c.DialToSMTPClientWithContext(ctx)
	if err != nil {
		return fmt.Errorf("the mail server %s: %w", u.Host, loginRefused(r, token, err))
	}
	defer c.CloseWithSMTPClient(server) // its error does not matter: the outcome of the message is known by then
	err = c.SendWithSMTPClient(server, msg)
	if err == nil || msg.IsDelivered() {
		return nil
	}
	err = fmt.Errorf("the mail server %s: %w", u.Host, err)
	var failed *mail.SendError
	if errors.As(err, &failed) && failed.Reason == mail.ErrSMTPDataClose && failed.ErrorCode() == 0 {
		return unconfirmedError{err} // the server had received the whole message, but did not confirm it
	}
	return err
}

// mailOptions returns the options for the connection to the mail server at u. The parameter token is the OAuth access
// token. It is empty if the login uses a password, or if there is no login.
func mailOptions(r catalog.Receiver, u *url.URL, token string, secure *tls.Config) []mail.Option {
	o := []mail.Option{mail.WithTimeout(sendTimeout), mail.WithTLSConfig(secure), mail.WithoutNoop()}
	if host, err := os.Hostname(); err == nil && host != "" {
		o = append(o, mail.WithHELO(ehloName(host, senderAddress(r))))
	}
	port := submission
	if u.Scheme == "smtps" {
		port = submissions
		o = append(o, mail.WithSSL())
	} else {
		o = append(o, mail.WithTLSPolicy(mail.TLSMandatory))
	}
	if p, err := strconv.Atoi(u.Port()); err == nil {
		port = p
	}
	o = append(o, mail.WithPort(port))
	switch {
	case token != "":
		o = append(o, mail.WithSMTPAuth(mail.SMTPAuthXOAUTH2), mail.WithUsername(loginOf(r)), mail.WithPassword(token))
	case r.User != "":
		// Only one method is tried. A server may offer SCRAM although its stored passwords do not allow it, and TLS
		// protects the password in any case.
		o = append(o, mail.WithOpportunisticSMTPAuth(mail.SMTPAuthPlain, mail.SMTPAuthLogin, mail.SMTPAuthSCRAMSHA256,
			mail.SMTPAuthSCRAMSHA1), mail.WithUsername(r.User), mail.WithPassword(string(r.Secret)))
	}
	return o
}

// loginRefused adds advice to the error of a mail server that has refused a login. It returns other errors unchanged.
func loginRefused(r catalog.Receiver, token string, err error) error {
	if token != "" {
		return tokenRefused(r, token, err)
	}
	var reply *textproto.Error
	if errors.Is(err, mail.ErrNoSupportedAuthDiscovered) || errors.As(err, &reply) && reply.Code == 535 {
		return fmt.Errorf("%w. Microsoft 365 and Google take no passwords of accounts from programs: "+
			"pmsapp notify add --token-url has the login that they take", err)
	}
	return err
}

// mailDialer opens the connection to a mail server, and makes sure that it is closed, whatever the mail library does.
type mailDialer struct {
	secure *tls.Config     // the settings for TLS
	first  bool            // TLS begins with the first byte, without STARTTLS
	whole  context.Context // the context of the whole dialogue, not only of connecting; conn is closed when it ends
	conn   net.Conn        // nil: not connected yet
	stop   func() bool     // stops waiting for the end of whole
}

func (d *mailDialer) open(ctx context.Context, network, addr string) (net.Conn, error) {
	dial := (&net.Dialer{}).DialContext
	if d.first {
		dial = (&tls.Dialer{Config: d.secure}).DialContext
	}
	conn, err := dial(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	d.conn, d.stop = conn, context.AfterFunc(d.whole, func() { conn.Close() })
	return conn, nil
}

func (d *mailDialer) close() {
	if d.conn != nil {
		d.stop()
		d.conn.Close()
	}
}

// buildMail returns the mail that contains a message.
func buildMail(r catalog.Receiver, m Message) (*mail.Msg, error) {
	msg := mail.NewMsg(mail.WithNoDefaultUserAgent())
	if err := errors.Join(msg.FromFormat("pmsApp "+m.Sender, senderAddress(r)), msg.To(r.To)); err != nil {
		return nil, fmt.Errorf("mail: %w", err)
	}
	msg.Subject(singleLine("pmsApp: " + m.subject()))
	msg.SetDate()
	_, domain, _ := strings.Cut(senderAddress(r), "@")
	msg.SetMessageIDWithValue("pmsapp." + m.ID + "@" + domain)
	msg.SetGenHeader("Auto-Submitted", "auto-generated") // RFC 3834: no program is to reply to it
	if m.urgency() == Critical {
		msg.SetImportance(mail.ImportanceHigh)
	}
	msg.SetBodyString(mail.TypeTextPlain, m.Text())
	return msg, nil
}
