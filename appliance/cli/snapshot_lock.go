package cli

import (
	"fmt"
	"time"
)

// longLock is the longest time for which a snapshot can be locked against deletion without a confirmation. Nobody can
// shorten a lock, so a typing error in the year could lock a snapshot for a century.
const longLock = 366 * 24 * time.Hour

// confirmLock asks for confirmation of a snapshot lock that lasts longer than longLock: a person at a terminal is
// asked, and a script must have given --yes. The parameter until is nil if the command sets no lock.
func (e *env) confirmLock(until *date) error {
	if until == nil || time.Until(until.Time) <= longLock {
		return nil
	}
	return e.confirmIrreversible(
		fmt.Sprintf("nobody will be able to delete this snapshot, or purge its volume, before %s "+
			"(in %.1f years), and the lock cannot be lifted", until.Format(time.DateOnly),
			time.Until(until.Time).Hours()/24/365.25),
		"Lock it?", nil)
}
