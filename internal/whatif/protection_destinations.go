package whatif

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
)

// This file compares where backups, copies and warnings go. Nothing proves that another address or key is as good, so
// each change counts, unless the former way does not work.

// Fault is a warning of the status that a change of a destination repairs.
type Fault struct {
	Of          Destination
	Name        string // of a repository, a receiver or a schedule
	IsTrustOnly bool   // the destination works, but the certificate by which it is trusted expires
}

// Destination is a kind of place to which copies or messages go.
type Destination int

// These are all kinds of Destination.
const (
	Repository Destination = iota + 1
	Receiver
	Heartbeat
	CatalogCopies
	Snapshots // of a schedule; their fault is that they will exceed the limit
)

// hasOtherTrust tells whether a trusted certificate was replaced, although no warning has asked for that.
func (c *comparison) hasOtherTrust(of Destination, name, was, is string) bool {
	return was != is && !c.before.Facts.Warns(Fault{of, name, true})
}

func (p Protection) repositories() []catalog.Repository {
	return slices.SortedFunc(maps.Values(p.State.Repositories), func(a, b catalog.Repository) int {
		return strings.Compare(a.Name, b.Name)
	})
}

func isDirectory(r catalog.Repository) bool { return strings.HasPrefix(r.Address, "/") }

// hasNode tells whether there is a node that runs the jobs of a repository.
func (p Protection) hasNode(r catalog.Repository) bool {
	_, exists := p.State.RepositoryNode(r.RepositorySettings)

	return exists || r.Node == ""
}

// reaches tells whether the way to a repository works, as far as its jobs have found out.
func (p Protection) reaches(r catalog.Repository) bool {
	isBlocked := func(f catalog.JobFailure) bool {
		isUnplugged := r.Removable && f.Cause == catalog.CauseNotThere

		return !isUnplugged && slices.Contains([]catalog.FailureCause{catalog.CauseUnreachable, catalog.CauseNotThere,
			catalog.CauseDenied, catalog.CausePassphrase}, f.Cause)
	}

	return p.hasNode(r) && !r.Secrets.AreMissing() && !slices.ContainsFunc(r.Failures, isBlocked)
}

func (c *comparison) compareRepositories() {
	for _, was := range c.before.repositories() {
		is, exists := c.after.State.Repositories[was.ID]
		c.add(!exists, event.OfBackups, "repository %s was removed", was.Name)

		if exists {
			c.compareRepository(was, is)
			c.comparePendingBackups(was, is)
		}
	}
}

func (c *comparison) compareRepository(was, is catalog.Repository) {
	hasMoved := was.Address != is.Address
	mayBeOtherDirectory := was.Node != is.Node && isDirectory(is) && c.before.FoundAtNewNode != was.ID
	hasOtherWay := hasMoved || mayBeOtherDirectory || was.Secrets != is.Secrets ||
		was.Fingerprint != is.Fingerprint || c.hasOtherTrust(Repository, was.Name, was.CA, is.CA)

	// Locks are there against an intruder, who could wait for an outage to name a server of their own.
	c.add((hasOtherWay && c.before.reaches(was)) || (hasMoved && was.LockDays > 0), event.OfBackups,
		"repository %s has another address, node or key", was.Name)
	c.add(c.before.hasNode(was) && !c.after.hasNode(is), event.OfBackups, "without %s, repository %s can be neither "+
		"written nor read, until pmsapp repository set %[2]s --node NODE names a node that has it", was.Node, was.Name)

	c.add(is.VerifyData < was.VerifyData, event.OfBackups, "repository %s is checked less", was.Name)
	c.add(is.LockDays < was.LockDays, event.OfLocks, "repository %s has lowered its lock days from %d to %d", was.Name,
		was.LockDays, is.LockDays)
	c.add(is.Removable && !was.Removable, event.OfAlerts,
		"repository %s counts as removable, so its absence is reported later", was.Name)

	sent := func(s catalog.BackupStats) int64 { return s.Sent }
	c.compareLimit(was.Limit, is.Limit, func() float64 { return c.after.backupRate(is, sent) },
		"the uploads to repository "+was.Name)
	c.compareLimit(was.DownloadLimit, is.DownloadLimit, func() float64 { return checkRate(is) },
		"the checks of repository "+was.Name)
}

// comparePendingBackups finds the backups of schedules that are given up, as when a rollback discards their snapshots.
func (c *comparison) comparePendingBackups(was, is catalog.Repository) {
	if len(is.Wanted) >= len(was.Wanted) {
		return
	}

	for _, w := range was.Wanted {
		x, isScheduled := c.after.State.Schedules[w.Schedule]
		_, stays := is.WantedOf(w.Snapshot)

		if isScheduled && !stays && w.Stage != catalog.StageSaved && w.Redo != catalog.RedoCompare {
			l := catalog.BackupReduction{Case: event.GivenUp, Repository: was.ID, Schedule: x.Name, Incidental: true}
			c.found = append(c.found, Deletions(c.before.State, []catalog.BackupReduction{l})...)
		}
	}
}

// compareCatalogCopies knows only the places that the catalog has, and not those in the configuration files.
func (c *comparison) compareCatalogCopies() {
	was := *cmp.Or(c.before.State.Overrides.Backup, &catalog.BackupCopies{})
	is := *cmp.Or(c.after.State.Overrides.Backup, &catalog.BackupCopies{})
	if (was.Directory == "" || was.Directory == is.Directory) && (was.URL == "" || was.URL == is.URL) {
		return
	}

	isRepair := is != catalog.BackupCopies{} && c.before.Facts.Warns(Fault{Of: CatalogCopies})
	c.add(!isRepair, event.OfBackups, "the catalog's backups are no longer copied to their former place")
}

// hasSwappedRoles tells whether a site is the standby of its former standby.
func hasSwappedRoles(pair *catalog.Pairing) bool {
	return pair.Primary != nil && (pair.Switched != nil || pair.FailingBack)
}

// compareStandby leaves out a failover and the way back, which are what a standby is for.
func (c *comparison) compareStandby() {
	was, is := &c.before.State.Pairing, &c.after.State.Pairing
	isFailback := was.Primary == nil && hasSwappedRoles(is)

	if was.Invitation.IsClaimed() && !was.Invitation.Report.Promoted && !isFailback {
		c.add(!is.Invitation.Admits(was.Invitation.Token), event.OfBackups, "the standby %s gets no more copies",
			was.Invitation.Standby.Name)
	}

	c.add(len(is.Points) < len(was.Points) && !isFailback, event.OfBackups, "recovery points were deleted")

	if was.Primary == nil || was.Promotion != nil {
		return
	}

	if is.Primary == nil {
		c.add(true, event.OfBackups, "this site pulls no more copies from %s", was.Primary.Peer.Name)
		return
	}

	every := time.Duration(was.Primary.Every) * time.Second
	_, keepsLess := historyOf("", every, is.Retention()).firstMissing(historyOf("", every, was.Retention()))
	expiresSooner := is.KeepDeleted != 0 && (was.KeepDeleted == 0 || is.KeepDeleted < was.KeepDeleted)

	c.add(keepsLess || expiresSooner, event.OfBackups, "this standby keeps fewer recovery points")
	c.add(is.Reserve > was.Reserve, event.OfBackups, "this standby stops copying when %d %% of a pool are free",
		is.Reserve)
	c.add(!slices.Equal(was.Primary.Peer.Addresses, is.Primary.Peer.Addresses), event.OfBackups,
		"this standby calls its primary at other addresses")
}

// NotifiesSomebody tells whether a warning would be sent to a receiver that is not known to fail.
func (p Protection) NotifiesSomebody() bool {
	for _, r := range p.State.Receivers {
		if r.MinLevel != string(event.Critical) && p.works(r) {
			return true
		}
	}

	return false
}

func (p Protection) works(r catalog.Receiver) bool {
	return r.Trial != catalog.TrialFailed && !p.Facts.Warns(Fault{Of: Receiver, Name: r.Name})
}

// compareReceivers counts each receiver, even if others are left, because an intruder may have added those.
func (c *comparison) compareReceivers() {
	count := len(c.found)

	for _, name := range slices.Sorted(maps.Keys(c.before.State.Receivers)) {
		for _, how := range c.receiverChanges(c.before.State.Receivers[name], c.after.State.Receivers[name]) {
			c.found = append(c.found, Reduction{Of: event.OfAlerts, Text: "receiver " + name + how, Receiver: name})
		}
	}

	if len(c.found) > count && !c.after.NotifiesSomebody() {
		c.found[len(c.found)-1].Text += ", and no warning reaches anybody"
	}
}

func (c *comparison) receiverChanges(was, is catalog.Receiver) (all []string) {
	if was.Trial == catalog.TrialFailed { // It has never protected anything.
		return nil
	}

	if is.Name == "" {
		return []string{" was removed"}
	}

	hasMoved := was.Form != is.Form || was.URL != is.URL || was.To != is.To
	hasOtherLogin := !hasSameLogin(was, is) || c.hasOtherTrust(Receiver, was.Name, string(was.CA), string(is.CA))

	switch {
	case (!hasMoved && !hasOtherLogin) || !c.before.works(was):
	case hasMoved:
		all = append(all, " has another address")
	default:
		all = append(all, " has another sender, login or CA")
	}

	levels := []event.Level{event.Info, event.Warning, event.Critical}
	if slices.Index(levels, event.Level(is.MinLevel)) > slices.Index(levels, event.Level(was.MinLevel)) {
		all = append(all, " gets nothing below the level "+is.MinLevel)
	}

	if was.Weekly && !is.Weekly {
		all = append(all, " gets no more weekly reports")
	}

	return all
}

func hasSameLogin(a, b catalog.Receiver) bool {
	return a.From == b.From && a.User == b.User && a.TokenURL == b.TokenURL && a.ClientID == b.ClientID &&
		bytes.Equal(a.Secret, b.Secret) && bytes.Equal(a.Refresh, b.Refresh)
}

func (c *comparison) compareHeartbeat() {
	was, is := c.before.State.Heartbeat, c.after.State.Heartbeat
	c.add(was.IsSet() && !is.IsSet(), event.OfAlerts, "the heartbeat was removed")

	if was.IsSet() && is.IsSet() && (was.URL != is.URL || c.hasOtherTrust(Heartbeat, "", was.CA, is.CA)) {
		c.add(!c.before.Facts.Warns(Fault{Of: Heartbeat}), event.OfAlerts, "the heartbeat has another address or CA")
	}
}
