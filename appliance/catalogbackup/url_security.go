package catalogbackup

import (
	"io/fs"
	"net/url"
)

// InsecureServer returns the server in a backup URL if an eavesdropper could read the uploaded backups, or the password
// in the URL. Otherwise it returns "". Backups contain CHAP secrets, and the passwords and keys for notifications.
func InsecureServer(to *url.URL) string {
	if to == nil || to.Scheme == "https" {
		return ""
	}
	return to.Host
}

// IsPasswordReadable reports whether other users of a machine can read the password in the URL to. mode is the mode of
// the file that contains the URL.
func IsPasswordReadable(to *url.URL, mode fs.FileMode) bool {
	if to == nil || to.User == nil {
		return false
	}
	_, secret := to.User.Password()
	return secret && mode.Perm()&0o004 != 0
}
