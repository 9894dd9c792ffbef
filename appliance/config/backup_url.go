package config

import (
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/pmsapp/pmsapp/internal/input"
)

// ErrBackupURL is returned for an address to which backups cannot be sent.
var ErrBackupURL = errors.New("backups are put to an address that begins with https:// or http://, as in " +
	"https://backup.lan/pmsapp/")

// errBackupPassword is returned for an address whose password is not encoded.
var errBackupPassword = fmt.Errorf("%w: write it with percent-encoding, as in %%23 for #, or use pmsapp catalog "+
	"copies set --user", input.ErrPasswordInURL)

// ParseBackupURL reads the address of a directory on a server that accepts files by HTTP PUT. The error is
// ErrBackupURL or input.ErrPasswordInURL. It does not contain s, which may have a password.
func ParseBackupURL(s string) (*url.URL, error) {
	u, err := input.URL(s)
	switch {
	case errors.Is(err, input.ErrPasswordInURL), err == nil && strings.Contains(u.RawQuery+u.Fragment, "@") &&
		input.MayCutPassword(s):
		return nil, errBackupPassword
	case err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Host == "" || u.RawQuery+u.Fragment != "":
		return nil, ErrBackupURL
	}

	return u, nil
}
