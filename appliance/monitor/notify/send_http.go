package notify

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/private"
)

// keyPrefix is the beginning of a webhook's key as https://www.standardwebhooks.com defines it. The rest of such a key
// is base64.
const keyPrefix = "whsec_"

// signingKey returns the HMAC key for a webhook's messages. If the secret begins with keyPrefix, the key is the
// base64-decoded rest. Otherwise it is the secret itself.
func signingKey(secret []byte) ([]byte, error) {
	text, ok := strings.CutPrefix(string(secret), keyPrefix)
	if !ok {
		return secret, nil
	}
	key, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return nil, invalidSetting("secret", "a key that begins with %s goes on in base64", keyPrefix)
	}
	return key, nil
}

func checkWebhook(r catalog.Receiver, _ *url.URL) error {
	key, err := signingKey(r.Secret)
	if err != nil {
		return err
	}
	if len(key) < 16 {
		return invalidSetting("secret", "the key that signs has 16 bytes at least, and this one has %d", len(key))
	}
	return nil
}

// sendWebhook sends the message as JSON with the headers that https://www.standardwebhooks.com defines: the id of the
// message, the time at which it is sent, and an HMAC-SHA-256 of the id, the time and the body.
func sendWebhook(ctx context.Context, r catalog.Receiver, m Message) error {
	return sendSigned(ctx, r, m, m)
}

// sendSigned is sendWebhook with another content for the message.
func sendSigned(ctx context.Context, r catalog.Receiver, m Message, content any) error {
	body, err := json.Marshal(content)
	if err != nil {
		return fmt.Errorf("encoding the message: %w", err)
	}
	key, err := signingKey(r.Secret)
	if err != nil {
		return err
	}
	at := strconv.FormatInt(time.Now().Unix(), 10)
	resp, err := post(ctx, r, m, http.MethodPost, string(r.URL), body, map[string]string{"Webhook-Id": m.ID,
		"Webhook-Timestamp": at, "Webhook-Signature": sign(key, m.ID, at, body)})
	if err == nil {
		resp.Body.Close() // An admin's own program may answer anything.
	}
	if isAmbiguousKey(r.Secret) && isRefusal(err, http.StatusBadRequest, http.StatusUnauthorized,
		http.StatusForbidden) {
		return fmt.Errorf("%w. The key is used as it is. If the receiver checks messages by a library of "+
			"standardwebhooks.com, give the key again with %s before it", err, keyPrefix)
	}
	return err
}

// isAmbiguousKey tells whether a secret without keyPrefix happens to be valid base64. The libraries of
// standardwebhooks.com decode every secret, even without the prefix, and would refuse our signature. We still sign with
// such a secret undecoded, because existing receivers depend on that.
func isAmbiguousKey(secret []byte) bool {
	_, err := base64.StdEncoding.DecodeString(string(secret))
	return err == nil && !strings.HasPrefix(string(secret), keyPrefix)
}

func sign(key []byte, id, at string, body []byte) string {
	mac := hmac.New(sha256.New, key)
	fmt.Fprintf(mac, "%s.%s.%s", id, at, body)
	return "v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil))
}

// sendSlack sends to an incoming webhook of Slack, or of a chat server that accepts the same requests (Mattermost,
// Rocket.Chat). The text is escaped, so that it can contain neither mentions of users nor hyperlinks.
func sendSlack(ctx context.Context, r catalog.Receiver, m Message) error {
	escape := strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;")
	return sendTruncated(m.subject()+"\n\n"+m.Text(), maxChat, func(text string) error {
		return postJSON(ctx, r, m, http.MethodPost, string(r.URL), map[string]any{"text": escape.Replace(text),
			"mrkdwn": false}, nil)
	})
}

// Lengths of texts for chat servers, in bytes.
const (
	maxChat = 30_000 // below the limits of Slack and Matrix
	minChat = 500    // short enough for every chat server
)

// sendTruncated shortens a text to the given number of bytes, and sends it. Some servers have lower limits that are not
// documented, and refuse a longer text. After such a refusal, it tries again with half the length, down to minChat.
func sendTruncated(text string, most int, send func(text string) error) error {
	const rest = "\n... pmsapp event list has the rest"
	for {
		part := text
		if len(text) > most {
			part = truncate(text, most-len(rest)) + rest
		}
		err := send(part)
		if !isRefusal(err, http.StatusBadRequest, http.StatusRequestEntityTooLarge) || len(part) <= minChat {
			return err
		}
		most = max(len(part)/2, minChat)
	}
}

func checkNtfy(r catalog.Receiver, u *url.URL) error {
	if topic := strings.Trim(u.Path, "/"); topic == "" || strings.Contains(topic, "/") {
		return invalidSetting("url", "the address of a topic of ntfy is https://HOST/TOPIC")
	}
	return secretNeedsTLS(r, u)
}

// secretNeedsTLS refuses settings with which a token would be sent without encryption.
func secretNeedsTLS(r catalog.Receiver, u *url.URL) error {
	if u.Scheme != "https" && len(r.Secret) > 0 {
		return invalidSetting("url", "a token is sent by https:// alone")
	}
	return nil
}

// maxNtfy is how long a text may be, in bytes, so that ntfy shows it. ntfy turns a longer one into an attached file.
const maxNtfy = 4000

// sendNtfy publishes the message as JSON. ntfy would also accept the fields as HTTP headers, but headers cannot contain
// all characters.
func sendNtfy(ctx context.Context, r catalog.Receiver, m Message) error {
	u, err := url.Parse(string(r.URL))
	if err != nil {
		return errors.New("the topic's address is damaged")
	}
	topic := path.Base(u.Path)
	u.Path = "/"
	head := map[string]string{}
	switch {
	case r.User != "":
		head["Authorization"] = "Basic " + base64.StdEncoding.EncodeToString([]byte(r.User+":"+string(r.Secret)))
	case len(r.Secret) > 0:
		head["Authorization"] = "Bearer " + string(r.Secret)
	}
	return sendTruncated(m.Text(), maxNtfy, func(text string) error {
		return postJSON(ctx, r, m, http.MethodPost, u.String(), map[string]any{"topic": topic, "title": m.subject(),
			"message": text, "priority": 3 + int(m.urgency())}, head) // 3 is ntfy's default, 5 the highest
	})
}

func checkMatrix(r catalog.Receiver, u *url.URL) error {
	if !strings.HasPrefix(r.To, "!") || len(r.Secret) == 0 {
		return invalidSetting("to",
			"a message to a room of Matrix needs its id (--to '!abc:example.com') and an access token")
	}
	return secretNeedsTLS(r, u)
}

// sendMatrix sends to a room of Matrix. The id of the message is the transaction id, so the homeserver recognizes a
// message that is sent again.
func sendMatrix(ctx context.Context, r catalog.Receiver, m Message) error {
	to := strings.TrimSuffix(string(r.URL), "/") + "/_matrix/client/v3/rooms/" + url.PathEscape(r.To) +
		"/send/m.room.message/" + url.PathEscape(m.ID)
	return sendTruncated(m.subject()+"\n\n"+m.Text(), maxChat, func(text string) error {
		return postJSON(ctx, r, m, http.MethodPut, to, map[string]any{"msgtype": "m.text", "body": text,
			"m.mentions": struct{}{}}, map[string]string{"Authorization": "Bearer " + string(r.Secret)})
	})
}

// postJSON sends a message to a chat or a push service.
func postJSON(ctx context.Context, r catalog.Receiver, m Message, method, to string, v any,
	head map[string]string) error {
	body, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("encoding the message: %w", err)
	}

	resp, err := post(ctx, r, m, method, to, body, head)
	if err != nil {
		return err
	}
	defer resp.Body.Close()

	reply, _ := io.ReadAll(io.LimitReader(resp.Body, maxReplyLength))

	// Slack calls its plain "ok" HTML, so the content decides, and not its stated type.
	if strings.HasPrefix(http.DetectContentType(reply), "text/html") {
		return refusal{fmt.Errorf("%s answers with a web page, and has posted nothing: check that the address is for "+
			"programs, and needs no login", resp.Request.URL.Host), resp.StatusCode}
	}

	var answer map[string]any
	if json.Unmarshal(reply, &answer) == nil && (answer["ok"] == false || answer["success"] == false) {
		return refusal{quoteAnswer(r, resp, reply), resp.StatusCode}
	}

	return nil
}

// quoteAnswer returns a server's answer as an error, without the receiver's secrets.
func quoteAnswer(r catalog.Receiver, resp *http.Response, reply []byte) error {
	return fmt.Errorf("%s answers %s", resp.Request.URL.Host,
		truncate(singleLine(redactSecrets(r, resp.Status+": "+string(reply))), 350))
}

// maxReplyLength is how many bytes are read of the body of an answer.
const maxReplyLength = 16 << 10

// refusal is the error for a message that a server has refused. Such a message has certainly not arrived.
type refusal struct {
	error
	status int // the HTTP status of the answer
}

func (r refusal) Unwrap() error { return r.error }

// isRefusal tells whether err says that a server refused a message with one of the given HTTP statuses.
func isRefusal(err error, statuses ...int) bool {
	var r refusal
	return errors.As(err, &r) && slices.Contains(statuses, r.status)
}

// redactSecrets returns a server's answer with the receiver's secrets replaced by dots, whether they are in upper or
// lower case. This is needed because many servers echo an unknown request path in their error, and everybody who may
// see the cluster's status sees that error.
func redactSecrets(r catalog.Receiver, reply string) string {
	secrets := []string{string(r.Secret), string(r.Refresh)}
	if r.User != "" {
		secrets = append(secrets, base64.StdEncoding.EncodeToString([]byte(r.User+":"+string(r.Secret))))
	}

	return private.Hide(reply, append(secrets, private.URL(r.URL).Secrets()...)...)
}

// post sends a request to a receiver, and returns an answer with a status of success, which the caller closes. Its
// errors name only the host, because the rest of the address may be a secret.
func post(ctx context.Context, r catalog.Receiver, m Message, method, to string, body []byte,
	head map[string]string) (*http.Response, error) {
	connected := false
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) {
		connected = true
	}})
	req, err := http.NewRequestWithContext(ctx, method, to, bytes.NewReader(body))
	if err != nil {
		return nil, errors.New("the receiver's address is damaged")
	}
	for k, v := range head {
		req.Header.Set(k, v)
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Idempotency-Key", m.ID)
	req.Header.Set("User-Agent", "pmsApp")
	var secure *tls.Config
	if req.URL.Scheme == "https" {
		secure = tlsOf(r, req.URL.Hostname())
	}
	resp, err := request(req, secure)
	if err != nil {
		if connected {
			return nil, unconfirmedError{err}
		}
		return nil, err
	}
	if resp.StatusCode/100 == 2 {
		return resp, nil
	}
	defer resp.Body.Close()

	reply, _ := io.ReadAll(io.LimitReader(resp.Body, maxReplyLength))
	err = quoteAnswer(r, resp, reply)
	if resp.StatusCode == http.StatusBadGateway || resp.StatusCode == http.StatusGatewayTimeout {
		return nil, unconfirmedError{err} // a proxy answered, and the server behind it may have got the message
	}
	return nil, refusal{err, resp.StatusCode}
}

// request sends a request on a new connection. Its errors name only the host, not the rest of the address.
func request(req *http.Request, secure *tls.Config) (*http.Response, error) {
	t := &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: secure, DisableKeepAlives: true,
		ForceAttemptHTTP2: true}
	client := &http.Client{Transport: t, CheckRedirect: func(*http.Request, []*http.Request) error {
		return http.ErrUseLastResponse // a redirected request would become a GET, or take a secret to another host
	}}
	resp, err := client.Do(req)
	if err != nil {
		if u, ok := errors.AsType[*url.Error](err); ok {
			err = u.Err
		}
		return nil, fmt.Errorf("%s: %w", req.URL.Host, err)
	}
	return resp, nil
}
