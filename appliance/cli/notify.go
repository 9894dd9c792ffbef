package cli

import (
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"io"
	"net/url"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/monitor/notify"
)

// notifyCmds are the commands about receivers of messages.
type notifyCmds struct {
	List   notifyListCmd   `cmd:"" help:"List the receivers of notifications."`
	Add    notifyAddCmd    `cmd:"" help:"Send notifications by email, to a chat or to a webhook."`
	Remove notifyRemoveCmd `cmd:"" help:"Remove a receiver."`
	Test   notifyTestCmd   `cmd:"" help:"Send a test message to a receiver."`
}

type notifyListCmd struct{}

func (notifyListCmd) Run(e *env, c *api.Client) error {
	all, err := c.Receivers(e.ctx)
	if err != nil {
		return err
	}
	return e.show(all, func(w io.Writer) {
		row(w, "NAME", "FORM", "ADDRESS", "TO", "LEAST", "WAITING", "REACHED", "TROUBLE")
		for _, r := range all {
			row(w, r.Name, r.Form, r.URL, r.To, r.Least, fmt.Sprint(r.Waiting), describeDelivery(r), r.Error)
		}
		for _, r := range all {
			if r.Weekly {
				fmt.Fprintf(w, "(%s gets a weekly report)\n", r.Name)
			}
		}
	})
}

// describeDelivery says when a notification was last delivered to a receiver, or since when deliveries have failed.
func describeDelivery(r api.Receiver) string {
	switch r.State {
	case api.Reached:
		return r.Reached.Local().Format(time.DateTime)
	case api.Failing:
		return "not since " + r.Failing.Local().Format(time.DateTime)
	}
	return "not tried yet"
}

type notifyAddCmd struct {
	Name       string `arg:"" help:"A name for the receiver: letters, digits and hyphens."`
	URL        string `arg:"" name:"url" help:"smtp://HOST:PORT (with STARTTLS) or smtps://HOST:PORT for email, or the https:// address of a webhook; - reads it from standard input, because whoever knows it can post there."`
	Form       string `name:"type" help:"The type of receiver: mail (email), webhook (JSON, signed), slack, ntfy or matrix; by default it follows from the address." enum:",mail,webhook,slack,ntfy,matrix" default:"" placeholder:"TYPE"`
	To         string `help:"The email address, or the id of the room in Matrix." placeholder:"ADDRESS"`
	From       string `help:"The sender's email address; by default the same as --to." placeholder:"ADDRESS"`
	User       string `help:"The name to log in with." placeholder:"NAME"`
	SecretFile string `help:"The file that has only the password, the token, or the key that signs; - is standard input, where a secret that is needed is read from by default." type:"existingfile" placeholder:"FILE"`
	TokenURL   string `name:"token-url" help:"For mail servers that take no passwords, as those of Microsoft 365 and Google: the https:// address that gives access tokens (OAuth 2)." placeholder:"URL"`
	ClientID   string `name:"client-id" help:"The id of the application that is registered there; its secret is the one of --secret-file." placeholder:"ID"`
	Refresh    string `name:"refresh-token-file" help:"The file that has only a refresh token of the mailbox, which Google needs." type:"existingfile" placeholder:"FILE"`
	CA         string `name:"ca" help:"The server's own certificate, or that of its CA (PEM or DER); by default the CAs that this system trusts." type:"existingfile" placeholder:"FILE"`
	Least      string `name:"min-severity" help:"The minimum severity that is sent: info, warning or critical." enum:"info,warning,critical" default:"warning"`
	Weekly     bool   `help:"Also send a report each Monday, even if the cluster is healthy, so that you notice when the cluster is silent."`
	Change     bool   `help:"Change a receiver that exists: it gets all these settings, and keeps the secrets that are not given."`
}

func (notifyAddCmd) examples() []example {
	return []example{{line: "pmsapp notify add ops smtps://mail.example.com --to ops@example.com"}}
}

// formOf guesses the type of a receiver (mail, slack, ntfy or webhook) from its URL.
func formOf(address string) string {
	u, err := url.Parse(address)
	switch {
	case err != nil:
		return "webhook"
	case strings.HasPrefix(u.Scheme, "smtp"):
		return "mail"
	case u.Hostname() == "hooks.slack.com":
		return "slack"
	case u.Hostname() == "ntfy.sh":
		return "ntfy"
	}
	return "webhook"
}

// Help implements kong.HelpProvider.
func (notifyAddCmd) Help() string {
	return "A receiver gets at most one message a minute, and one in 15 minutes about a recurring problem. A new or " +
		"critical problem does not wait that long.\n\n" +
		"The wording of messages can change. So a webhook should rely on the keys kind, warning, level, node and " +
		"volume of each entry in \"items\". The key that signs a webhook's messages is shown only once. Write a key " +
		"of your own as whsec_KEY, in base64.\n\n" +
		"For Telegram, give https://api.telegram.org/botTOKEN/sendMessage?chat_id=ID. Teams confirms a message " +
		"before its workflow runs, so look for the test message in the channel. For Mattermost and Rocket.Chat, give " +
		"- as the address, add --type slack, and paste the webhook's URL. For Matrix, give the https:// address of " +
		"your homeserver, --type matrix, and the id of the room, as in --to '!room:example.com'.\n\n" +
		"Microsoft 365 works without OAuth if your site has a fixed public address and can use port 25. Create an " +
		"Exchange connector from \"Your organization's email server\", and enter that address in it. Then send " +
		"without a login to smtp://YOUR-MX-HOST:25.\n\n" +
		"For OAuth at Google, create a client of the type \"Desktop app\". Set it to \"In production\", or its " +
		"tokens expire after 7 days. Save a refresh token for the scope https://mail.google.com/ in a file. Then add " +
		"smtps://smtp.gmail.com with --user, --client-id, --refresh-token-file and --token-url " +
		"https://oauth2.googleapis.com/token."
}

func (cmd notifyAddCmd) Run(e *env) error {
	r := api.NewReceiver{Name: cmd.Name, Form: cmd.Form, URL: cmd.URL, To: cmd.To, From: cmd.From, User: cmd.User,
		TokenURL: cmd.TokenURL, ClientID: cmd.ClientID, Least: cmd.Least, Weekly: cmd.Weekly, Change: cmd.Change}
	read := func(what, file string) (string, error) {
		if file == "-" {
			file = ""
		}
		lines, err := secretLines(e, what, file, 1)
		if err != nil {
			return "", err
		}
		return lines[0], nil
	}
	var err error
	if r.URL == "-" {
		if r.URL, err = read("the address", ""); err != nil {
			return err
		}
	}
	if r.Form == "" {
		r.Form = formOf(r.URL)
	}
	if cmd.CA != "" {
		if r.CA, err = readCA(cmd.CA); err != nil {
			return err
		}
	}
	made := false
	switch {
	case cmd.SecretFile != "" || !cmd.Change && (cmd.User != "" || cmd.TokenURL != "" || r.Form == "matrix"):
		if r.Secret, err = read("the secret", cmd.SecretFile); err != nil {
			return err
		}
	case r.Form == "webhook" && !cmd.Change:
		r.Secret, made = newKey(), true
	}
	if cmd.Refresh != "" {
		if r.RefreshToken, err = read("the refresh token", cmd.Refresh); err != nil {
			return err
		}
	}
	return e.call(func(c *api.Client) error {
		out, err := c.AddReceiver(e.ctx, r)
		if err != nil {
			return err
		}
		answer := struct {
			api.Receiver
			Secret string `json:"secret,omitempty"` // the signing key, if this command has made it
		}{Receiver: out}
		if made {
			answer.Secret = r.Secret
		}
		err = e.show(answer, func(w io.Writer) {
			fmt.Fprintf(w, "%s gets notifications from now on. pmsapp notify test %s tries it.\n", out.Name,
				out.Name)
			if out.Weekly {
				fmt.Fprintln(w, "It also gets a report each Monday at 06:00 UTC.")
			}
			if made && !notify.IsChat(r.URL) {
				fmt.Fprintf(w, "The key that signs is %s\nIt is not shown again.\n", r.Secret)
			}
		})
		if err == nil && e.mayOffer() {
			e.testNewReceiver(c, out.Name)
		}
		return err
	})
}

// newKey makes the key that signs messages to a webhook, in the form of standardwebhooks.com.
func newKey() string {
	var key [32]byte
	rand.Read(key[:])
	return "whsec_" + base64.StdEncoding.EncodeToString(key[:])
}

type notifyRemoveCmd struct {
	Name string `arg:"" help:"The receiver's name."`
}

func (notifyRemoveCmd) examples() []example {
	return []example{{line: "pmsapp notify remove ops"}}
}

// Help implements kong.HelpProvider.
func (notifyRemoveCmd) Help() string {
	return "When you remove or change a receiver, it gets the warning protection-reduced as a last message."
}

func (cmd notifyRemoveCmd) Run(e *env, c *api.Client) error {
	if err := c.RemoveReceiver(e.ctx, cmd.Name); err != nil {
		return err
	}
	return e.done("%s gets no notifications any more.", cmd.Name)
}

type notifyTestCmd struct {
	Name string `arg:"" help:"The receiver's name."`
}

func (notifyTestCmd) examples() []example {
	return []example{{line: "pmsapp notify test ops"}}
}

func (cmd notifyTestCmd) Run(e *env, c *api.Client) error {
	if err := c.TestReceiver(e.ctx, cmd.Name); err != nil {
		return err
	}
	return e.done("The server of %s accepted the test message. Check that it has arrived.", cmd.Name)
}
