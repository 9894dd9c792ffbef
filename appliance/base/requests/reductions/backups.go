package reductions

import (
	"maps"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

func (c *change) compareRepositories() {
	byName := func(a, b catalog.Repository) int { return strings.Compare(a.Name, b.Name) }

	for _, was := range slices.SortedFunc(maps.Values(c.before.Repositories), byName) {
		is, exists := c.after.Repositories[was.ID]
		if !exists {
			c.add(true, event.OfBackups, "repository %s was removed", was.Name)
			continue
		}

		c.compareSettings(was.RepositorySettings, is.RepositorySettings)
		c.comparePendingBackups(was, is)
	}
}

// compareSettings counts each change of the way to a repository, because nothing proves that the new one is as good.
func (c *change) compareSettings(was, is catalog.RepositorySettings) {
	hasOtherSecrets := was.Secrets != is.Secrets && !was.Secrets.AreMissing()
	hasOtherWay := was.Address != is.Address || was.Node != is.Node || hasOtherSecrets || was.CA != is.CA ||
		was.Fingerprint != is.Fingerprint

	c.add(hasOtherWay, event.OfBackups, "repository %s has another address, node or key", was.Name)
	c.add(isTighter(was.Limit, is.Limit), event.OfBackups, "repository %s has a lower limit for uploads", was.Name)
	c.add(is.VerifyData < was.VerifyData || isTighter(was.DownloadLimit, is.DownloadLimit), event.OfBackups,
		"repository %s is checked less", was.Name)
	c.add(is.LockDays < was.LockDays, event.OfLocks, "repository %s has lowered its lock days from %d to %d", was.Name,
		was.LockDays, is.LockDays)
	c.add(is.Removable && !was.Removable, event.OfAlerts,
		"repository %s counts as removable, so its absence is reported later", was.Name)
}

// comparePendingBackups finds the backups of schedules that are given up, as when a rollback discards their snapshots.
func (c *change) comparePendingBackups(was, is catalog.Repository) {
	if len(is.Wanted) >= len(was.Wanted) {
		return
	}

	for _, w := range was.Wanted {
		x, isScheduled := c.after.Schedules[w.Schedule]
		_, stays := is.WantedOf(w.Snapshot)

		if isScheduled && !stays && w.Stage != catalog.StageSaved && w.Redo != catalog.RedoCompare {
			loss := catalog.BackupReduction{Case: event.GivenUp, Repository: was.ID, Schedule: x.Name, Incidental: true}
			c.found = append(c.found, OfBackups(c.before, []catalog.BackupReduction{loss})...)
		}
	}
}

// compareThrottle covers the throttle of resyncs, which also paces backups and the copies to a standby.
func (c *change) compareThrottle() {
	pair := &c.after.Pairing
	if len(c.after.Repositories) == 0 && !pair.Invitation.IsClaimed() && pair.Primary == nil {
		return
	}

	was, is := c.before.Resync, c.after.Resync
	c.add(is.Paused && !was.Paused, event.OfBackups,
		"resyncs are paused, and so are all backups and copies to a standby, until pmsapp resync resume")
	c.add(isTighter(was.Limit, is.Limit), event.OfBackups,
		"resyncs are limited to %s a second, and so are all backups and copies to a standby", humanize.Bytes(is.Limit))
}

// compareCatalogCopies knows only the places that the catalog has, and not those in the configuration files.
func (c *change) compareCatalogCopies() {
	was, is := c.before.Overrides.Backup, c.after.Overrides.Backup
	if was == nil {
		return
	}

	if is == nil {
		is = &catalog.BackupCopies{}
	}

	c.found = append(c.found, OfCatalogCopies(*was, *is)...)
}

// OfCatalogCopies returns a reduction if the backups of the catalog are no longer copied to one of their places.
func OfCatalogCopies(was, is catalog.BackupCopies) []Reduction {
	if (was.Directory == "" || was.Directory == is.Directory) && (was.URL == "" || was.URL == is.URL) {
		return nil
	}

	return []Reduction{{Of: event.OfBackups, Text: "the catalog's backups are no longer copied to their former place"}}
}

func (c *change) compareStandby() {
	was, is := &c.before.Pairing, &c.after.Pairing

	if was.Invitation.IsClaimed() {
		c.add(!is.Invitation.Admits(was.Invitation.Token), event.OfBackups, "the standby %s gets no more copies",
			was.Invitation.Standby.Name)
	}

	c.add(len(is.Points) < len(was.Points), event.OfBackups, "recovery points were deleted")
	if was.Primary == nil {
		return
	}

	if is.Primary == nil || is.Promotion != nil && was.Promotion == nil {
		c.add(true, event.OfBackups, "this site pulls no more copies from %s", was.Primary.Peer.Name)
		return
	}

	c.add(keepsLess(was.Retention(), is.Retention()) || isTighter(was.KeepDeleted, is.KeepDeleted), event.OfBackups,
		"this standby keeps fewer recovery points")
	c.add(is.Reserve > was.Reserve, event.OfBackups, "this standby stops copying when %d %% of a pool are free",
		is.Reserve)
	c.add(isTighter(was.Limit, is.Limit), event.OfBackups, "this standby has a lower limit for its copies")
	c.add(!slices.Equal(was.Primary.Peer.Addresses, is.Primary.Peer.Addresses), event.OfBackups,
		"this standby calls its primary at other addresses")
}

func keepsLess(was, is schedule.Keep) bool {
	return is.Last < was.Last || is.Hourly < was.Hourly || is.Daily < was.Daily || is.Weekly < was.Weekly ||
		is.Monthly < was.Monthly || is.Yearly < was.Yearly
}
