package daemons

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/rig/testcert"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// awaitTrue waits until a condition holds. The function says what it has found.
func awaitTrue(t testing.TB, what string, holds func() (bool, any)) {
	t.Helper()
	for end := time.Now().Add(local.Timeout); ; <-time.After(100 * time.Millisecond) {
		ok, found := holds()
		if ok {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("waiting for %s: %v", what, found)
		}
	}
}

// awaitAudited waits until the audit log has each of the lines, with an address on loopback.
func awaitAudited(t *testing.T, c *api.Client, want ...string) {
	t.Helper()
	awaitTrue(t, "the audit log", func() (bool, any) {
		log, err := c.AuditLog(t.Context(), api.AuditQuery{Limit: 1000})
		got := map[string]int{}
		for _, r := range log.Entries {
			if strings.HasPrefix(r.From, "127.") || r.Who == "the cluster" {
				got[fmt.Sprintf("%s|%s|%s", r.Who, r.Action, r.Result)]++
			}
		}
		missing := slices.DeleteFunc(slices.Clone(want), func(line string) bool { return got[line] > 0 })
		return len(missing) == 0, fmt.Sprintf("%v; %q are not in %v", err, missing, got)
	})
}

// awaitPresented waits until a browser that trusts only the certificate accepts the node by its name, or does not.
func awaitPresented(t *testing.T, n *local.Node, certificate []byte, want bool) {
	t.Helper()
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(certificate)
	awaitTrue(t, "the certificate of "+n.Name, func() (bool, any) {
		conn, err := tls.Dial("tcp", n.Config.Address.API, &tls.Config{RootCAs: roots, ServerName: "storage.example",
			NextProtos: []string{"http/1.1"}})
		if err == nil {
			conn.Close()
		}
		return want && err == nil || !want && errors.As(err, new(*tls.CertificateVerificationError)), err
	})
}

// TestAuditAndCertificate: each kind of login is in the audit log, without its secret. The log and an uploaded
// certificate outlast the leader, a restart without a quorum, and a forced quorum.
func TestAuditAndCertificate(t *testing.T) {
	t.Parallel()
	c := testsite.New(t, testsite.Options{Nodes: 3})
	ctx, admin := t.Context(), c.Client()
	s := c.AwaitStatus("a leader", func(s api.Status) bool { return s.Leader != "" })
	leader := c.Index(s.Leader)
	at, other := (leader+1)%3, (leader+2)%3
	n := c.Nodes[at]
	nodeToken := func() string {
		b, err := os.ReadFile(filepath.Join(n.Config.State, "node.token"))
		c.Must(err)
		return strings.TrimSpace(string(b))
	}
	const password = "SECRET horse battery"
	_, err := admin.AddUser(ctx, api.NewUser{Name: "anna", Role: "read-only", Password: password})
	c.Must(err)
	ci, err := admin.AddToken(ctx, api.NewAccess{Name: "ci", Role: "admin"})
	c.Must(err)
	certificate, key := testcert.Files(t, "storage.example")
	_, err = as(t, n, ci.Token).SetWebCertificate(ctx, api.NewWebCertificate{Certificate: certificate, PrivateKey: key})
	c.Must(err)
	if _, err := admin.SetWebCertificate(ctx, api.NewWebCertificate{Certificate: key}); !errors.Is(err,
		api.ErrInvalid) {
		t.Fatal(err)
	}
	var session api.LoggedIn
	send := func(method, path, token string, body, out any) {
		t.Helper()
		awaitTrue(t, path, func() (bool, any) {
			status := ask(t, n, method, path, token, body, out)
			return status < http.StatusInternalServerError, status
		})
	}
	send(http.MethodPost, "/v1/login", "", api.Login{User: "anna", Password: "SECRET but wrong"}, nil)
	send(http.MethodPost, "/v1/login", "", api.Login{User: password, Password: "anna"}, nil)
	send(http.MethodPost, "/v1/login", "", api.Login{User: "anna", Password: password}, &session)
	send(http.MethodDelete, "/v1/users/anna", session.Token, nil, nil)
	send(http.MethodDelete, "/v1/login", session.Token, nil, nil)
	send(http.MethodGet, "/v1/status", "SECRET", nil, nil)
	send(http.MethodPost, "/session", "", map[string]string{"token": ci.Token}, nil)
	send(http.MethodGet, "/v1/login", nodeToken(), nil, nil)
	want := []string{
		"the admin token|added the user anna, as read-only|ok",
		"token ci|was used from this address|ok",
		"token ci|uploaded a certificate for the web interface|ok",
		"the admin token|was refused, so this has not happened: uploaded a certificate for the web interface|invalid",
		"user anna|tried to log in with a wrong password|token",
		"an unknown user|tried to log in with a wrong password|token",
		"user anna|logged in with a password|ok",
		"user anna|was refused, so this has not happened: removed the user anna|role",
		"user anna|logged out|ok",
		"|sent a token that is wrong or has expired|token",
		"token ci|logged in to the web interface with a token|ok",
		"the token of node " + n.Name + "|was used from this address|ok"}
	awaitAudited(t, admin, want...)
	for _, each := range c.Nodes {
		awaitPresented(t, each, certificate, true)
	}

	c.Must(c.Kill(leader))
	_, err = admin.SetClusterName(ctx, "=1+1")
	c.Must(err)
	want = append(want, "the admin token|named the cluster =1+1|ok")
	awaitAudited(t, as(t, n, ci.Token), want...)
	awaitTrue(t, "the file known", func() (bool, any) {
		b, err := os.ReadFile(filepath.Join(n.Config.State, "known"))
		return strings.Contains(string(b), "CERTIFICATE"), err
	})

	c.Must(errors.Join(c.Kill(other), c.Terminate(at, local.Timeout), c.Start(at)))
	awaitPresented(t, n, certificate, true)
	token, err := os.ReadFile(c.TokenFile())
	c.Must(err)
	survivor := as(t, n, strings.TrimSpace(string(token)))
	awaitTrue(t, "the forced quorum", func() (bool, any) {
		_, err := survivor.GoAlone(ctx, api.GoAlone{OtherIsOff: true, Anew: true})
		return err == nil, err
	})
	awaitAudited(t, survivor, append(want,
		"the cluster|went on after a forced quorum: entries that only the other nodes had are missing|ok")...)
	awaitTrue(t, "the entry of the forced quorum", func() (bool, any) {
		log, err := survivor.AuditLog(ctx, api.AuditQuery{Search: "/v1/cluster/alone"})
		return slices.ContainsFunc(log.Entries, func(r api.AuditRecord) bool { return !r.Failed() }), err
	})
	awaitPresented(t, n, certificate, true)
	c.Must(survivor.RemoveWebCertificate(ctx))
	awaitPresented(t, n, certificate, false)

	file, err := survivor.AuditCSV(ctx, api.AuditFilter{})
	c.Must(err)
	journal, err := os.ReadFile(n.Log)
	c.Must(err)
	for _, text := range []string{string(file), string(journal)} {
		if !strings.Contains(text, "sent a token that is wrong") || strings.Contains(text, "SECRET") ||
			strings.Contains(text, ci.Token) || strings.Contains(text, "PRIVATE KEY") {
			t.Errorf("an entry is missing, or has a secret:\n%s", text)
		}
	}
}
