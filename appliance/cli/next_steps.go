package cli

import (
	"slices"
	"syscall"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// This file has the steps with which commands go on at a terminal. Scripts never get them (env.mayOffer).

// mayOffer reports whether a person has typed this very command. A script that is started by hand has a terminal, too,
// but only an interactive shell makes each command the leader of a process group.
func (e *env) mayOffer() bool { return e.mayAsk() && syscall.Getpgrp() == syscall.Getpid() }

// offerNFS offers to switch NFS on before the first share is created.
func (e *env) offerNFS(c *api.Client) error {
	if !e.mayOffer() {
		return nil
	}

	// If these calls fail, so does the creation of the share, which says why.
	shares, _ := c.Shares(e.ctx)
	service, err := c.NFSService(e.ctx)
	listens := func(n api.NodeNFS) bool { return n.Address != "" }

	if err != nil || len(shares) > 0 || service.Port != 0 || slices.ContainsFunc(service.Nodes, listens) {
		return nil
	}

	return e.offer("NFS is off, so no client could mount the share. Switch it on at all storage nodes?",
		func() error { return shareEnableCmd{}.Run(e) })
}

// offer asks a question, and calls the function if the answer is yes.
func (e *env) offer(question string, do func() error) error {
	isWanted, err := e.askYesNo(e.terminal(), question)
	if !isWanted {
		return err
	}

	return do()
}

// testNewReceiver sends a test message. A failure is only a warning, because the receiver has been added.
func (e *env) testNewReceiver(c *api.Client, name string) {
	if err := (notifyTestCmd{name}).Run(e, c); err != nil {
		e.note("Warning: the test message has failed: %v. To correct it, repeat the command with --change.", err)
	}
}

// completeRepository goes on after a new repository has printed its recovery sheet, with the steps that it advises.
func (e *env) completeRepository(c *api.Client, name string) error {
	err := e.offer("Have you saved the recovery sheet, and do you want to confirm it now?",
		func() error { return repositoryConfirmCmd{Name: name}.Run(e) })
	if err != nil {
		return err
	}

	if _, err := c.Schedule(e.ctx, "nightly"); err == nil {
		return nil
	}

	return e.offer("Back up all volumes each night at 02:30, and keep 7 daily and 12 monthly backups?", func() error {
		rules := scheduleRules{Every: new(period(24 * time.Hour)), At: new("02:30"), KeepDaily: new(uint64(7)),
			KeepMonthly: new(uint64(12))}
		nightly := scheduleCreateCmd{Name: "nightly", Volumes: []string{"*"}, BackupTo: name, scheduleRules: rules}

		return nightly.Run(e, c)
	})
}
