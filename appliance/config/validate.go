package config

import (
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// Validate returns nil, or an ErrInvalid that names the key and says which values are allowed.
func (c *Config) Validate() error {
	if err := CheckName(c.Name); err != nil {
		if short := nodeNameOfHost(c.Name); CheckName(short) == nil {
			return invalidKey("name", "%v: write %q", err, short)
		}
		return invalidKey("name", "%v", err)
	}
	if c.State == "" {
		return invalidKey("state", "a directory is needed for the catalog and the keys")
	}
	// A relative path would name different directories for `pmsapp init` in a shell and for `pmsapp serve` under
	// systemd.
	if !filepath.IsAbs(c.State) {
		return invalidKey("state", "%q is not an absolute path, as in /var/lib/pmsapp", c.State)
	}
	for i, p := range c.Pools {
		if p == "" {
			return invalidKey("pools", "an empty path")
		}
		if !filepath.IsAbs(p) {
			return invalidKey("pools", "%q is not an absolute path, as in /srv/pool1", p)
		}
		for _, q := range c.Pools[:i] {
			if filepath.Clean(p) == filepath.Clean(q) {
				return invalidKey("pools", "%s is named twice", p)
			}
		}
		if rel, err := filepath.Rel(c.State, p); err == nil && rel == "." {
			return invalidKey("pools", "%s is the state directory; a pool needs a directory of its own", p)
		}
	}
	if err := c.validateClasses(); err != nil {
		return err
	}
	if err := c.validateSizes(); err != nil {
		return err
	}
	if c.ReadCache < 0 || c.ReadCache > 80 {
		return invalidKey("read_cache", "%d is not a percentage from 0 to 80", c.ReadCache)
	}
	if err := c.validateAddress(); err != nil {
		return err
	}
	if err := c.API.validate(); err != nil {
		return err
	}
	if err := c.Virtual.validate(); err != nil {
		return err
	}
	if err := c.Backup.validate(); err != nil {
		return err
	}
	if err := c.UPS.validate(); err != nil {
		return err
	}
	return c.Reloadable.Validate()
}

// CheckName returns an error unless s can be the name of a node or a volume: 1 to 63 letters, digits and hyphens,
// without a hyphen at either end.
func CheckName(s string) error {
	ok := len(s) >= 1 && len(s) <= 63 && s[0] != '-' && s[len(s)-1] != '-'
	for _, r := range s {
		ok = ok && (r == '-' || r >= '0' && r <= '9' || r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z')
	}
	if !ok {
		return fmt.Errorf("%q is not 1 to 63 letters (A to Z), digits and hyphens that neither begin nor end "+
			"with a hyphen", s)
	}
	return nil
}

func (c *Config) validateAddress() error {
	seen := map[string]string{}
	for _, p := range c.addressSettings() {
		value := *p.value
		if value == "" && (p.key == "address.cluster" || p.key == "address.api" || p.key == "address.portal") {
			return invalidKey(p.key, "an address and a port are needed, as in \"0.0.0.0:%d\"", p.port)
		}
		if value == "" {
			continue
		}
		if err := checkHostPort(value); err != nil {
			return invalidKey(p.key, "%v", err)
		}
		if p.value == &c.Virtual.Portal || strings.HasSuffix(value, ":0") {
			continue // the virtual address may be the same as another one; for port 0 the system chooses a port
		}
		if other, twice := seen[value]; twice && !(p.key == "address.peer_portal" && other == "address.portal") {
			return invalidKey(p.key, "%s is %s already", value, other)
		}
		seen[value] = p.key
	}

	if err := c.validateLinks(); err != nil {
		return err
	}

	return c.validateListeners()
}

func (v Virtual) validate() error {
	if err := v.validateFormer(); err != nil || v.Portal == "" {
		return err
	}
	ap, err := netip.ParseAddrPort(v.Portal) // an error means that it is a host name
	switch {
	case err == nil && ap.Addr().IsUnspecified():
		return invalidKey("virtual.portal",
			"%q cannot be the virtual address: name a free address of the hosts' network, as in "+
				"\"192.168.1.10:3260\"", v.Portal)
	case err == nil && v.Interface != "" && !ap.Addr().Is4():
		return invalidKey("virtual.portal", "%s: on an interface the virtual address must be IPv4", v.Portal)
	case v.Prefix < 1 || v.Prefix > 32:
		return invalidKey("virtual.prefix", "%d is not 1 to 32", v.Prefix)
	case len(v.Interface) > 15 || strings.ContainsAny(v.Interface, "/ \t\n"):
		return invalidKey("virtual.interface", "%q cannot be the name of an interface", v.Interface)
	case v.Lifetime%time.Second != 0:
		return invalidKey("virtual.lifetime", "%v is not whole seconds", v.Lifetime)
	}
	return checkRange("virtual.lifetime", v.Lifetime, 2*time.Second, time.Minute)
}

// Validate checks the settings that can be reloaded. It returns nil, or an ErrInvalid that names the key and says which
// values are allowed.
func (r Reloadable) Validate() error {
	if !slices.Contains([]string{"text", "json"}, r.Log.Format) {
		return invalidKey("log.format", "%q is neither text nor json", r.Log.Format)
	}
	if keep := r.Volumes.TrashKeep; keep != 0 {
		if err := checkRange("volumes.trash_keep", keep, time.Second, 8760*time.Hour); err != nil {
			return err
		}
		if keep%time.Second != 0 {
			return invalidKey("volumes.trash_keep", "%v is not whole seconds", keep)
		}
	}
	if o := r.Volumes.OverSubscription; o != 0 && !(o >= 0.1 && o <= 1000) {
		return invalidKey("volumes.over_subscription", "%g is neither 0 nor 0.1 to 1000", o)
	}
	if r.Scrub.Rate < 1 || r.Scrub.Rate > 10000 {
		return invalidKey("scrub.rate", "%d is not 1 to 10000", r.Scrub.Rate)
	}
	if r.Scrub.Interval != 0 {
		if err := checkRange("scrub.interval", r.Scrub.Interval, time.Hour, 8760*time.Hour); err != nil {
			return err
		}
	}
	if r.Resync.Floor < 1 || r.Resync.Floor > 10000 {
		return invalidKey("resync.floor", "%d is not 1 to 10000", r.Resync.Floor)
	}
	if err := checkRange("resync.guest_p99", r.Resync.GuestP99, time.Millisecond, 10*time.Second); err != nil {
		return err
	}
	t := r.Timeouts
	for _, d := range Tunable() {
		if err := d.Check(*d.In(&t)); err != nil {
			return err
		}
	}
	const s, ms = time.Second, time.Millisecond
	for _, d := range []struct {
		key       string
		v, lo, hi time.Duration
		orZero    bool
	}{
		{"slow_write", t.SlowWrite, 10 * ms, 10 * s, false},
		{"replace_after", t.ReplaceAfter, s, 720 * time.Hour, true},
		{"cluster.heartbeat_timeout", t.Cluster.Heartbeat, 100 * ms, 10 * s, false},
		{"cluster.election_timeout", t.Cluster.Election, t.Cluster.Heartbeat, 10 * s, false},
		{"cluster.lease_timeout", t.Cluster.Lease, 50 * ms, t.Cluster.Heartbeat, false},
	} {
		if d.orZero && d.v == 0 {
			continue
		}
		if err := checkRange("timeouts."+d.key, d.v, d.lo, d.hi); err != nil {
			return err
		}
	}
	return nil
}

func checkRange(key string, v, lo, hi time.Duration) error {
	if v < lo || v > hi {
		return invalidKey(key, "%s is not %s to %s", FormatDuration(v), FormatDuration(lo), FormatDuration(hi))
	}
	return nil
}

func invalidKey(key, format string, a ...any) error {
	return fmt.Errorf("%w: %s: %s", ErrInvalid, key, fmt.Sprintf(format, a...))
}
