package notify

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net/mail"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/input"
	"github.com/pmsapp/pmsapp/internal/textfile"
	"github.com/pmsapp/pmsapp/internal/textfile/servertrust"
)

// sendTimeout is how long one attempt to deliver a message may take.
const sendTimeout = 30 * time.Second

// unconfirmedError is the error for a message that may have arrived, although no answer came. The same message is sent
// again under the same id.
type unconfirmedError struct{ error }

func (u unconfirmedError) Unwrap() error { return u.error }

func isUnconfirmed(err error) bool {
	var u unconfirmedError
	return errors.As(err, &u)
}

// deliveryMethod is a way to deliver messages, such as mail.
type deliveryMethod struct {
	schemes []string                                               // of the receivers' addresses, such as https
	send    func(context.Context, catalog.Receiver, Message) error // delivers a message
	// check returns an error if the receiver lacks a setting that this delivery method needs. The field is nil if the
	// method needs no settings of its own.
	check func(r catalog.Receiver, u *url.URL) error
}

func forms() map[string]deliveryMethod {
	return map[string]deliveryMethod{
		"mail":    {[]string{"smtp", "smtps"}, sendMail, checkMail},
		"webhook": {[]string{"https", "http"}, sendWebhook, checkWebhook},
		"slack":   {[]string{"https", "http"}, sendSlack, nil},
		"ntfy":    {[]string{"https", "http"}, sendNtfy, checkNtfy},
		"matrix":  {[]string{"https", "http"}, sendMatrix, checkMatrix},
	}
}

// Forms returns the sorted names of all delivery methods, such as "mail" and "slack". They are the valid values of
// Receiver.Form.
func Forms() []string { return slices.Sorted(maps.Keys(forms())) }

// errReceiver is returned for settings of a receiver with which no message could be delivered.
var errReceiver = fault.New(fault.Invalid, "the receiver", "")

// invalidSetting returns an errReceiver. The parameter field is the name of the invalid setting in the REST API.
func invalidSetting(field, format string, a ...any) error {
	return fault.In(field, fault.Because(errReceiver, format, a...))
}

// Check returns an error if no message could be delivered with the settings of a receiver. It only validates the
// settings, and sends nothing.
func Check(r catalog.Receiver) error {
	f, ok := forms()[r.Form]
	if !ok {
		return invalidSetting("form", "%.40q is no form: %s", r.Form, strings.Join(Forms(), ", "))
	}
	u, err := input.URL(string(r.URL))
	if errors.Is(err, input.ErrPasswordInURL) || err == nil && u.User != nil {
		return invalidSetting("url", "an address has no user and no password in it: --user and --secret-file have them")
	}
	if err != nil || u.Hostname() == "" || !slices.Contains(f.schemes, u.Scheme) {
		return invalidSetting("url", "the address of a receiver by %s begins with %s://HOST", r.Form,
			strings.Join(f.schemes, ":// or "))
	}
	if _, err := ParseLevel(r.MinLevel); err != nil {
		return invalidSetting("least", "%v", err)
	}
	if _, err := textfile.CAs(r.CA); len(r.CA) > 0 && err != nil {
		return invalidSetting("ca", "the CA's file %v", err)
	}
	for field, text := range map[string]string{"url": string(r.URL), "user": r.User, "secret": string(r.Secret),
		"refresh_token": string(r.Refresh), "client_id": r.ClientID} {
		if strings.ContainsAny(text, "\r\n\x00") {
			return invalidSetting(field, "%s has more than one line", field)
		}
	}
	if err := checkOAuth(r); err != nil {
		return err
	}
	if c, isChat := chatOf(r); isChat && !c.isWorkflow {
		return c.check()
	}
	if f.check == nil {
		return nil
	}
	return f.check(r, u)
}

// Send delivers a message to a receiver. It returns an error unless the receiver's server has confirmed the message.
func Send(ctx context.Context, r catalog.Receiver, m Message) error {
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	f, ok := forms()[r.Form]
	if !ok {
		return fmt.Errorf("this release does not know receivers of the form %.40q", r.Form)
	}
	if r.URL == "" {
		return errors.New("its address is missing, because the catalog was restored without its key")
	}
	if c, isChat := chatOf(r); isChat {
		return c.send(ctx, r, m)
	}
	return f.send(ctx, r, m)
}

// kindTest is the kind of the item in a test message, which stands for no event.
const kindTest = "test"

// TestMessage returns a test message, which only shows that messages arrive.
func TestMessage(st *catalog.State, sender, id string, now time.Time) Message {
	const text = "This is a test: events and warnings of this cluster come here."
	return Message{ID: "test-" + id, Cluster: st.Cluster.String(), Sender: sender, Time: now, Title: text,
		Link:  webAddress(st, sender),
		Items: []Item{{ID: id, Time: now, Kind: kindTest, Text: text, Count: 1, Last: now}}}
}

// tlsOf returns the settings for TLS with a receiver's server.
func tlsOf(r catalog.Receiver, host string) *tls.Config {
	c := servertrust.Config(r.CA, host)
	c.ServerName = host
	return c
}

// mailbox checks that a text is a mail address without a display name.
func mailbox(field, text string) error {
	a, err := mail.ParseAddress(text)
	if err != nil || a.Address != text {
		return invalidSetting(field, "%.80q is not an email address, as in ops@example.com", text)
	}
	return nil
}
