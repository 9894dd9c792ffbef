package notify

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/textproto"
	"net/url"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/input"
)

// Microsoft 365 and Google take no passwords from programs that send mail. Instead the admin registers an application
// there, which gets an access token for each login (OAuth 2, RFC 6749). At Microsoft the application identifies itself
// with a secret of its own, at Google also with a refresh token of the mailbox. An access token is valid for an hour,
// but we get a new one for each message: messages are at least a minute apart, and so no token has to be stored.

// microsoftPath is the path suffix of Microsoft's OAuth token endpoints. The tenant's id comes before it.
const microsoftPath = "/oauth2/v2.0/token"

// sendAsApp is the Microsoft 365 permission that a registered application needs to send mail by SMTP. Without it
// Microsoft's mail server refuses its tokens.
const sendAsApp = "SMTP.SendAsApp"

func ofMicrosoft(r catalog.Receiver) bool { return strings.HasSuffix(r.TokenURL, microsoftPath) }

// checkOAuth returns an error that says what is wrong with the settings for access tokens, if anything is.
func checkOAuth(r catalog.Receiver) error {
	if r.TokenURL == "" {
		if r.ClientID != "" || len(r.Refresh) > 0 {
			return invalidSetting("token_url",
				"a client id and a refresh token need the address that gives access tokens: --token-url")
		}
		return nil
	}
	u, err := input.URL(r.TokenURL)
	switch {
	case r.Form != "mail":
		return invalidSetting("token_url",
			"access tokens are for mail servers alone, and %s takes its own token as the secret",
			r.Form)
	case errors.Is(err, input.ErrPasswordInURL) || err == nil && u.User != nil:
		return invalidSetting("token_url", "the address that gives access tokens has no user and no password in it: "+
			"--client-id and --secret-file have them")
	case err != nil || u.Scheme != "https" || u.Hostname() == "":
		return invalidSetting("token_url", "the address that gives access tokens is https://HOST/PATH, as in "+
			"https://login.microsoftonline.com/TENANT"+microsoftPath)
	case r.ClientID == "":
		return invalidSetting("client_id",
			"an access token needs the id of the application that is registered for it: --client-id")
	case len(r.Secret) == 0 && len(r.Refresh) == 0:
		return invalidSetting("secret", "an access token needs the secret of the registered application")
	case u.Hostname() == "login.microsoftonline.com" && !ofMicrosoft(r):
		return invalidSetting("token_url", "Microsoft's address for access tokens is "+
			"https://login.microsoftonline.com/TENANT"+microsoftPath)
	case ofMicrosoft(r) && slices.Contains([]string{"common", "organizations", "consumers"},
		strings.Trim(strings.TrimSuffix(u.Path, microsoftPath), "/")):
		return invalidSetting("token_url",
			"Microsoft's address for access tokens needs the id of your tenant in the place of %s",
			strings.Trim(strings.TrimSuffix(u.Path, microsoftPath), "/"))
	case ofMicrosoft(r) && len(r.Refresh) > 0:
		return invalidSetting("refresh_token", "Microsoft's refresh tokens end after 90 days: leave it out, "+
			"and give the application the permission "+sendAsApp+" instead")
	case strings.HasSuffix(u.Hostname(), ".googleapis.com") && len(r.Refresh) == 0:
		return invalidSetting("refresh_token",
			"Google gives access tokens for a refresh token of the mailbox alone: --refresh-token-file")
	}
	return nil
}

// tokenScope returns the scope to ask for, which says what a token may be used for. Microsoft needs it, and each of
// its clouds has its own. Other providers need none, because they know it from the registered application.
func tokenScope(r catalog.Receiver) string {
	u, err := url.Parse(r.TokenURL)
	switch {
	case err != nil || !ofMicrosoft(r):
		return ""
	case strings.HasSuffix(u.Hostname(), ".us"):
		return "https://outlook.office365.us/.default"
	case strings.HasSuffix(u.Hostname(), ".cn"):
		return "https://partner.outlook.cn/.default"
	}
	return "https://outlook.office365.com/.default"
}

// accessToken gets an access token for the mail server from the server that the receiver's TokenURL names.
func accessToken(ctx context.Context, r catalog.Receiver) (string, error) {
	ask := url.Values{"grant_type": {"client_credentials"}, "client_id": {r.ClientID}}
	if len(r.Refresh) > 0 {
		ask.Set("grant_type", "refresh_token")
		ask.Set("refresh_token", string(r.Refresh))
	}
	if len(r.Secret) > 0 {
		ask.Set("client_secret", string(r.Secret))
	}
	if scope := tokenScope(r); scope != "" {
		ask.Set("scope", scope)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, r.TokenURL, strings.NewReader(ask.Encode()))
	if err != nil {
		return "", errors.New("the address that gives access tokens is damaged")
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	req.Header.Set("Accept", "application/json")
	resp, err := request(req, tokenTLS(r, req.URL.Hostname()))
	if err != nil {
		return "", fmt.Errorf("no access token for the mail server: %w", err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, 1<<20))
	if err != nil {
		return "", fmt.Errorf("no access token for the mail server: %s: %w", req.URL.Host, err)
	}
	var answer struct {
		Token       string `json:"access_token"`
		Error       string `json:"error"` // RFC 6749, 5.2
		Description string `json:"error_description"`
	}
	if json.Unmarshal(body, &answer) == nil && answer.Token != "" && !strings.ContainsAny(answer.Token, "\r\n\x01") {
		return answer.Token, nil
	}
	reply := resp.Status
	if answer.Error != "" {
		description, _, _ := strings.Cut(answer.Description, "Trace ID:") // Microsoft's own numbers follow
		reply = answer.Error + ", " + description
	}
	return "", fmt.Errorf("%s gives no access token for the mail server: %s%s", req.URL.Host,
		truncate(strings.Trim(singleLine(redactSecrets(r, reply)), " ,."), 300), explainTokenError(answer.Error))
}

// explainTokenError explains an error code of a token server and says what to do. It returns "" for codes that it does
// not know.
func explainTokenError(code string) string {
	switch code {
	case "invalid_client":
		return ". The application's secret is wrong or has expired: make another one where the application is " +
			"registered, and give it to this receiver"
	case "invalid_grant":
		return ". The refresh token has expired or was revoked: make another one for the mailbox, " +
			"and give it to this receiver"
	case "unauthorized_client":
		return ". The server does not know the application: compare the client id, and at Microsoft the tenant, with " +
			"those where it is registered"
	}
	return ""
}

// tokenTLS returns the settings for TLS with the token server. A CA that the admin has configured may cover only the
// mail server, so the system's CAs are accepted as well.
func tokenTLS(r catalog.Receiver, host string) *tls.Config {
	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool()
	}
	roots.AppendCertsFromPEM(r.CA)
	return &tls.Config{MinVersion: tls.VersionTLS12, ServerName: host, RootCAs: roots}
}

// tokenRefused adds a likely reason and advice to the error of a mail server that has refused the access token (SMTP
// code 535). It returns other errors unchanged.
func tokenRefused(r catalog.Receiver, token string, err error) error {
	var reply *textproto.Error
	if !errors.As(err, &reply) || reply.Code != 535 {
		return err
	}
	if !ofMicrosoft(r) {
		return fmt.Errorf("%w. It has refused the access token: that must be for the mailbox %s, with the scope for "+
			"sending mail (at Google https://mail.google.com/)", err, loginOf(r))
	}
	if roles, known := rolesOf(token); known && !slices.Contains(roles, sendAsApp) {
		return fmt.Errorf("%w. The application has no permission %s: add it as an application permission of "+
			"Office 365 Exchange Online, and grant admin consent", err, sendAsApp)
	}
	return fmt.Errorf("%w. The application has the permission to send, but not for %s: register it in Exchange "+
		"(New-ServicePrincipal), give it the mailbox (Add-MailboxPermission, FullAccess), and allow SMTP AUTH there "+
		"(Set-CASMailbox -SmtpClientAuthenticationDisabled $false)", err, loginOf(r))
}

// rolesOf reads the permissions of an application from its access token, if that is a JWT like Microsoft's. Otherwise
// known is false. The signature is not checked, because the result only helps to explain a refusal of the mail server.
func rolesOf(token string) (roles []string, known bool) {
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		return nil, false
	}
	b, err := base64.RawURLEncoding.DecodeString(parts[1])
	var claims struct {
		Roles []string `json:"roles"`
	}
	if err != nil || json.Unmarshal(b, &claims) != nil {
		return nil, false
	}
	return claims.Roles, true
}
