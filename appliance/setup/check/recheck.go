package check

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/pmsapp/pmsapp/appliance"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/appliance/storage/disks/layers"
	"github.com/pmsapp/pmsapp/appliance/storage/pools"
	"github.com/pmsapp/pmsapp/internal/exclusive"
	"github.com/pmsapp/pmsapp/internal/ownfile"
)

// This file repeats the check while the node runs, for the status (docs/adr/good-neighbour.md).

// findingsFile is where SaveFindings puts its findings, and findingsMaxAge is how long they stay valid.
// pmsapp-check.timer renews them.
const findingsFile, findingsMaxAge = "/run/pmsapp-check/findings.json", 2 * time.Minute

// savedFindings is the content of findingsFile.
type savedFindings struct {
	File string `json:"file"` // the configuration file that was checked
	warning.Findings
}

// SaveFindings checks the machine and writes the findings to findingsFile. It runs as root, on behalf of a node that
// may not read the hypervisor's files.
func SaveFindings(ctx context.Context, file string) error {
	b, err := json.Marshal(savedFindings{file, recheck(ctx, file)})
	if err == nil {
		err = os.MkdirAll(filepath.Dir(findingsFile), 0o755)
	}
	if err != nil {
		return err
	}
	next, err := ownfile.Prepare(findingsFile, b)
	if err != nil {
		return err
	}
	return errors.Join(os.Chmod(next, 0o644), os.Rename(next, findingsFile))
}

// ForNode returns the check that a running node repeats periodically, for the given configuration file. The check uses
// the findings that SaveFindings has written. If those are missing or outdated, it checks the machine itself, and warns
// if it cannot read the firewall's files.
func ForNode(file string) appliance.Check { return forNode(os.DirFS("/"), file) }

func forNode(root fs.FS, file string) appliance.Check {
	began, ownCheck := time.Now(), pausingWhileSound(func(ctx context.Context) warning.Findings {
		return recheck(ctx, file)
	})
	return func(ctx context.Context) warning.Findings {
		if info, err := fs.Stat(root, findingsFile[1:]); err == nil &&
			time.Since(info.ModTime()).Abs() < findingsMaxAge {
			var l savedFindings
			if b, _ := fs.ReadFile(root, findingsFile[1:]); json.Unmarshal(b, &l) == nil && l.File == file {
				return l.Findings
			}
		}
		all := ownCheck(ctx)
		if _, err := readFirewall(root); errors.Is(err, fs.ErrPermission) && time.Since(began) >= findingsMaxAge {
			all.Machine = append(all.Machine, warning.Finding{About: "host",
				Summary: "the firewall of Proxmox is not checked, because the node may not read its files",
				Todo:    "start the timer that reads them", Command: "systemctl restart pmsapp-check.timer"})
		}
		return all
	}
}

// soundFor is how long a machine without findings is not checked again. It is the period of pmsapp-check.timer.
const soundFor = 20 * time.Second

// pausingWhileSound spares an idle node most of its reads of /etc and /sys. The end of a problem still shows at once.
func pausingWhileSound(check appliance.Check) appliance.Check {
	var due time.Time

	return func(ctx context.Context) warning.Findings {
		if time.Now().Before(due) {
			return warning.Findings{}
		}

		found := check(ctx)
		if len(found.Firewall)+len(found.Machine)+len(found.StateFlushes) == 0 {
			due = time.Now().Add(soundFor)
		}

		return found
	}
}

// recheck checks the configuration file and the machine by those rules that a running node repeats periodically. It
// takes no port or lock that a starting node may need, opens no pool, and asks no other node.
func recheck(ctx context.Context, file string) warning.Findings {
	c, err := config.Load(file)
	if err != nil { // The error may quote a password, and read-only users can see the status.
		return warning.Findings{Machine: []warning.Finding{{About: "file",
			Summary: file + " is missing or wrong, so the node would not start again", Todo: "see why",
			Command: "pmsapp check"}}}
	}
	lookUp, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	if resolved, _, err := c.Resolve(lookUp, net.DefaultResolver); err == nil { // else the node uses cached addresses
		c = resolved
	}
	f := hostFacts(ctx, file, c)
	for _, s := range neededSockets(c) {
		at, err := netip.ParseAddrPort(s.Addr)
		if err != nil || s.Network != "tcp" || s.Key == "virtual.portal" {
			continue
		}
		// One finding is enough for an address that is gone.
		s.Err = exclusive.TryPort("udp", netip.AddrPortFrom(at.Addr(), 0).String())
		if errors.Is(s.Err, syscall.EADDRNOTAVAIL) {
			f.Sockets = []Socket{s}
			break
		}
	}
	known, _ := pools.Remembered(c.State)
	for _, path := range slices.Sorted(maps.Values(known)) {
		f.Pools = append(f.Pools, poolAt(path))
	}

	findings := applyRepeatedRules(f)
	findings.StateFlushes = layers.IgnoredFlushes("/", c.State)

	return findings
}

// applyRepeatedRules applies the rules that a running node repeats periodically, and returns their findings in the form
// that `pmsapp status` needs.
func applyRepeatedRules(f Facts) (out warning.Findings) {
	for _, r := range rules() {
		to := map[warning.Kind]*[]warning.Finding{warning.Firewall.Kind: &out.Firewall,
			warning.Machine.Kind: &out.Machine}[r.status]
		if to == nil {
			continue
		}
		for _, x := range r.judge(f) {
			*to = append(*to, warning.Finding{About: x.About, Summary: x.Text, Command: x.command,
				Todo: strings.TrimSuffix(x.Do, ": "+x.command)})
		}
	}
	return out
}
