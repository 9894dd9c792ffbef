package check

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
	"time"

	"github.com/pmsapp/pmsapp/appliance/access/webcert"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
)

// checkCertificate checks the certificate that the admin has configured. If it cannot be used, the node still starts,
// and uses the cluster's own.
func checkCertificate(c config.Config, now time.Time) (out []Finding) {
	if c.API.Certificate == "" {
		return nil
	}
	pair, err := webcert.Load(c.API)
	if err != nil {
		return []Finding{newFinding(Warning, "api.certificate", "", "clients get the cluster's own certificate: %v",
			err)}
	}
	for _, reason := range webcert.Warnings(pair, now) {
		out = append(out, newFinding(Warning, "api.certificate", "", "%s", reason))
	}
	// webcert.Warnings has reported it if the server's own certificate has expired.
	end := webcert.EndOfChain(pair)
	if end.Sub(now) <= warning.ExpiryNotice && !now.After(pair.Leaf.NotAfter) {
		out = append(out, newFinding(Warning, "api.certificate", "renew it",
			"the certificate is valid only until %s", end.UTC().Format(time.DateOnly)))
	}
	for _, file := range []string{c.API.Certificate, c.API.Key} {
		if !readableTo(c.State, file) {
			out = append(out, newFinding(Warning, "api.certificate", "give it to the owner of "+c.State+
				", or to its group",
				"the node may not read %s, so clients get the former certificate, or the cluster's own", file))
		}
	}
	return out
}

// readableTo reports whether the owner of the state directory, as whom the node runs, may read a file. It checks the
// file's mode bits and does not try to open the file, because `pmsapp check` may run as root.
func readableTo(state, file string) bool {
	dir, err := os.Stat(state)
	if err != nil {
		return true // the node has not run yet
	}
	st, err := os.Stat(file)
	if err != nil {
		return !errors.Is(err, fs.ErrPermission)
	}
	by, ok1 := dir.Sys().(*syscall.Stat_t)
	of, ok2 := st.Sys().(*syscall.Stat_t)
	if !ok1 || !ok2 {
		return true
	}
	switch mode := st.Mode().Perm(); {
	case by.Uid == 0:
		return true
	case of.Uid == by.Uid:
		return mode&0o400 != 0
	case of.Gid == by.Gid:
		return mode&0o040 != 0
	default:
		return mode&0o004 != 0
	}
}
