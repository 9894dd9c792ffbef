package notify

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
	"unicode"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/input"
	"github.com/pmsapp/pmsapp/internal/textfile"
)

// callLimit is how long one call of the heartbeat URL may take. It is well below HeartbeatEvery, so a call that hangs
// does not delay the next one.
const callLimit = 15 * time.Second

// errHeartbeat is returned for settings with which no call could succeed.
var errHeartbeat = fault.New(fault.Invalid, "the heartbeat", "")

// CheckHeartbeat returns an error if no call could succeed with these settings. The error does not repeat the URL.
func CheckHeartbeat(h catalog.Heartbeat) error {
	invalid := func(field, why string) error { return fault.In(field, fault.Because(errHeartbeat, "%s", why)) }
	switch u, err := input.URL(string(h.URL)); {
	case errors.Is(err, input.ErrPasswordInURL) || err == nil && u.User != nil:
		return invalid("url", "a heartbeat URL has no user and no password in it")
	case strings.ContainsFunc(string(h.URL), unicode.IsSpace):
		return invalid("url", "a heartbeat URL is one line without blanks: write a blank as %20")
	case err != nil || u.Hostname() == "" || u.Scheme != "https" && u.Scheme != "http":
		return invalid("url", "a heartbeat URL begins with https://HOST or http://HOST")
	}
	if _, err := textfile.CAs([]byte(h.CA)); h.CA != "" && err != nil {
		return invalid("ca", "the CA's file "+err.Error())
	}
	return nil
}

// callHeartbeat calls the URL once, and returns an error unless the service has accepted the call. The error is one
// line without the secret parts of the URL, which a server may repeat in any part of its answer.
func callHeartbeat(ctx context.Context, h catalog.Heartbeat) error {
	ctx, cancel := context.WithTimeout(ctx, callLimit)
	defer cancel()
	server := catalog.Receiver{URL: h.URL, CA: []byte(h.CA)}
	if err := getHeartbeat(ctx, server); err != nil {
		return errors.New(truncate(singleLine(redactSecrets(server, err.Error())), 350))
	}
	return nil
}

// getHeartbeat sends the HTTP request of a heartbeat, and checks the response. It uses GET, because older releases of
// Uptime Kuma accept no other method.
func getHeartbeat(ctx context.Context, server catalog.Receiver) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, string(server.URL), nil)
	if err != nil {
		return errors.New("the heartbeat URL is damaged")
	}
	req.Header.Set("User-Agent", "pmsApp")
	req.Header.Set("Cache-Control", "no-cache") // a proxy must not answer in place of the service
	resp, err := request(req, tlsOf(server, req.URL.Hostname()))
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("%s does not answer within %v", req.URL.Host, callLimit)
	} else if err != nil {
		return err
	}
	defer resp.Body.Close()
	reply, _ := io.ReadAll(io.LimitReader(resp.Body, maxReplyLength))
	if resp.StatusCode/100 != 2 || isIgnored(reply) {
		return fmt.Errorf("%s answers %s", req.URL.Host, strings.TrimSuffix(resp.Status+": "+string(reply), ": "))
	}
	return nil
}

// isIgnored tells whether the body of an HTTP 200 response says that the monitoring service has ignored the call.
// Healthchecks sends such a body if it does not know the check, or rate-limits the calls. Uptime Kuma sends JSON in
// which "ok" is false.
func isIgnored(reply []byte) bool {
	if text := strings.TrimSpace(string(reply)); text == "OK (not found)" || text == "OK (rate limited)" {
		return true
	}
	var fields map[string]any
	return json.Unmarshal(reply, &fields) == nil && fields["ok"] == false
}
