package catalogbackup

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/input"
	"github.com/pmsapp/pmsapp/internal/private"
	"github.com/pmsapp/pmsapp/internal/textfile/servertrust"
)

// uploadTimeout is how long it may take to send one backup.
const uploadTimeout = 5 * time.Minute

// maxReply is the length in bytes from which a server's refusal is not quoted.
const maxReply = 64 << 10

// errLoginRefused is returned if the server answers that it needs another user or password.
var errLoginRefused = errors.New("the user or the password is wrong or missing")

// uploadClient returns a client that trusts the certificates in ca (PEM), or those of the system if that is empty. It
// does not follow redirects: most of them turn a PUT into a GET, which succeeds but stores nothing.
func uploadClient(ca, host string) *http.Client {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.DisableKeepAlives = true
	transport.TLSClientConfig = servertrust.Config([]byte(ca), host)

	return &http.Client{Transport: transport,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
}

// upload sends a backup by HTTP PUT. The user name and the password in the address are sent by basic authentication.
// All roles read its errors, so these have no secret part of the address, even if the server repeats it.
func upload(ctx context.Context, dir private.URL, ca, name string, b []byte) error {
	ctx, cancel := context.WithTimeout(ctx, uploadTimeout)
	defer cancel()

	r, err := http.NewRequestWithContext(ctx, http.MethodPut, string(dir), bytes.NewReader(b))
	if err != nil {
		return fmt.Errorf("the backup was not sent to %s", dir)
	}
	r.URL.Path = cmp.Or(r.URL.Path, "/")
	r.URL = r.URL.JoinPath(name)
	r.Header.Set("Content-Type", "application/octet-stream")

	hide := func(text string) string {
		return private.Hide(text, append(dir.Secrets(), basicCredentials(r.URL.User))...)
	}

	answer, err := uploadClient(ca, r.URL.Hostname()).Do(r)
	if where, ok := errors.AsType[*url.Error](err); ok {
		err = where.Err
	}
	network, isNetwork := errors.AsType[*net.OpError](err)
	if isNetwork && network.Op == "dial" && r.URL.User == nil && input.MayCutPassword(string(dir)) {
		// What was taken for the host and the port may be the user and the beginning of the password.
		return errors.New("the backup was not sent, because the server cannot be reached. If the URL has a password " +
			"with a /, " + ownFieldsHint)
	}
	if err != nil {
		return fmt.Errorf("the backup was not sent to %s: %s", dir, hide(fault.ShortMessage(err)))
	}
	defer answer.Body.Close()

	status := fmt.Sprintf("%d %s", answer.StatusCode, http.StatusText(answer.StatusCode))
	switch answer.StatusCode / 100 {
	case 2:
		return nil
	case 3:
		return fmt.Errorf("%s did not accept the backup: %s: name the address to which it redirects", dir, status)
	}

	// The text is shortened last, because a secret that is cut in two would not be found.
	text, _ := io.ReadAll(io.LimitReader(answer.Body, maxReply))
	if reason := strings.Join(strings.Fields(hide(string(text))), " "); reason != "" && len(text) < maxReply {
		status += fmt.Sprintf(": %.200s", reason)
	}

	if answer.StatusCode == http.StatusUnauthorized {
		return fmt.Errorf("%s did not accept the backup, because %w: %s", dir, errLoginRefused, status)
	}

	return fmt.Errorf("%s did not accept the backup: %s", dir, status)
}

// basicCredentials returns a user and a password as a request carries them, or "" if there is no user.
func basicCredentials(user *url.Userinfo) string {
	if user == nil {
		return ""
	}

	password, _ := user.Password()

	return base64.StdEncoding.EncodeToString([]byte(user.Username() + ":" + password))
}
