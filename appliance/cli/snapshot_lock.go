package cli

import (
	"fmt"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// longLock is the longest time for which a snapshot can be locked against deletion without a confirmation. Nobody can
// shorten a lock, so a typing error in the year could lock a snapshot for a century.
const longLock = 366 * 24 * time.Hour

// confirmLock asks for confirmation of a snapshot lock that lasts longer than longLock: a person at a terminal is
// asked, and a script must have given --yes. The parameter until is nil if the command sets no lock.
func (e *env) confirmLock(until *date, yes bool) error {
	if until == nil || time.Until(until.Time) <= longLock {
		return nil
	}
	return e.confirmIrreversible(yes,
		fmt.Sprintf("nobody will be able to delete this snapshot, or purge its volume, before %s "+
			"(in %.1f years), and the lock cannot be lifted", until.Format(time.DateOnly),
			time.Until(until.Time).Hours()/24/365.25),
		"Lock it?", nil)
}

// lockFills returns the text for confirmDisruptive, which warns that a pool may become full because of locked snapshots
// of these volumes. The text is empty if there is enough space, or no lock. It is also empty for a long lock, because
// confirmLock has already asked about that. The parameter until is the end of the lock, and is nil if the command sets
// no lock.
func (e *env) lockFills(c *api.Client, volumes []string, until *date) (string, error) {
	if until == nil || !until.After(time.Now()) || time.Until(until.Time) > longLock {
		return "", nil
	}
	effect, err := c.WhatIf(e.ctx, api.WhatIf{Command: api.IfSnapshotLocked, Volume: strings.Join(volumes, ","),
		Until: until.Format(time.RFC3339)})
	return effect.Text, err
}
