package input

import (
	"errors"
	"net/url"
	"regexp"
	"strings"
)

// No error of this file repeats the text, because that may have a password.
var (
	// ErrURL is returned for a text that is no URL.
	ErrURL = errors.New("it is no URL, as in https://nas.lan/pmsapp/")

	// ErrPasswordInURL is returned for a URL that cannot be read only because of the user or the password in it.
	ErrPasswordInURL = errors.New("the user or the password in the URL has a character that a URL cannot have " +
		"there, such as an umlaut, a blank, #, ?, / or %")
)

// credentialsForm matches a URL in which a person would see USER:PASSWORD@, or USER%PASSWORD@ as QEMU writes it for
// iSCSI. Its groups are the scheme, the credentials and the rest.
var credentialsForm = regexp.MustCompile(`(?s)^([^/]*://)([^/?#]*[:%].*)@(.*)$`)

// URL reads a URL (RFC 3986). In its user and its password, %41 stands for A.
func URL(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err == nil {
		return u, nil
	}

	_, err = url.Parse(credentialsForm.ReplaceAllString(text, "$1$3"))
	if err == nil {
		return nil, ErrPasswordInURL
	}

	return nil, ErrURL
}

// MayHavePassword reports whether a part of a URL may be meant as a password, so that no message may repeat the URL.
func MayHavePassword(text string) bool { return credentialsForm.MatchString(text) }

// MayCutPassword reports whether a /, ? or # may be meant as a part of the password. A URL's host ends there, so
// https://anna:12/34@nas.lan names the port 12 of the host anna. That cannot be refused: in
// https://nas.lan:8443/anna@example.com it is what the user means.
func MayCutPassword(text string) bool {
	form := credentialsForm.FindStringSubmatch(text)

	return form != nil && strings.ContainsAny(form[2], "/?#")
}

// WithCredentials returns a URL with a user and a password in it, encoded so that a server gets them exactly as they
// were typed. The user may also be in the URL already. Without a user and a password the text is returned unchanged.
func WithCredentials(text, user, password string) (string, error) {
	if user == "" && password == "" {
		return text, nil
	}

	u, err := URL(text)
	if err != nil {
		return "", err
	}

	_, hasPassword := u.User.Password()
	named := u.User.Username()
	if user == "" {
		user = named
	}

	switch {
	case u.Host == "":
		return "", ErrURL
	case hasPassword || named != "" && named != user:
		return "", errors.New("the URL has a user or a password, too: leave them out of it")
	case user == "":
		return "", errors.New("a password needs a user")
	case strings.Contains(user, ":"): // RFC 7617, 2
		return "", errors.New("the name of a user cannot have a colon")
	}

	u.User = url.UserPassword(user, password)

	return u.String(), nil
}
