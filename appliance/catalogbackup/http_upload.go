package catalogbackup

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"
)

// uploadTimeout is how long it may take to send one backup.
const uploadTimeout = 5 * time.Minute

// uploadClient returns a client that trusts the certificates in ca (PEM), or those of the system if that is empty. It
// does not follow redirects: most of them turn a PUT into a GET, which succeeds but stores nothing.
func uploadClient(ca string) *http.Client {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.DisableKeepAlives = true

	if ca != "" {
		transport.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool()}
		transport.TLSClientConfig.RootCAs.AppendCertsFromPEM([]byte(ca))
	}

	return &http.Client{Transport: transport,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
}

// upload sends a backup by HTTP PUT. The user name and the password in the address are sent by basic authentication,
// and never appear in an error.
func upload(ctx context.Context, dir *url.URL, ca, name string, b []byte) error {
	ctx, cancel := context.WithTimeout(ctx, uploadTimeout)
	defer cancel()
	to := dir.JoinPath(name)
	place := *to
	place.User = nil
	r, err := http.NewRequestWithContext(ctx, http.MethodPut, to.String(), bytes.NewReader(b))
	if err != nil {
		return fmt.Errorf("the backup was not sent to %s", place.String())
	}
	r.Header.Set("Content-Type", "application/octet-stream")
	answer, err := uploadClient(ca).Do(r)
	if err != nil {
		var where *url.Error
		if errors.As(err, &where) {
			err = where.Err
		}
		return fmt.Errorf("the backup was not sent to %s: %w", place.String(), err)
	}
	defer answer.Body.Close()
	if answer.StatusCode/100 == 3 {
		return fmt.Errorf("%s did not accept the backup: %s: name the address to which it redirects", place.String(),
			answer.Status)
	}
	text, _ := io.ReadAll(io.LimitReader(answer.Body, 200))
	if answer.StatusCode/100 != 2 {
		return fmt.Errorf("%s did not accept the backup: %s %q", place.String(), answer.Status, text)
	}
	return nil
}
