package standby

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/systemtest/rig/lan"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// longestWait is for things that wait for the next run, or for the two minutes after a host's last attempt.
const longestWait = 2*time.Minute + 2*local.Timeout

const quickPolls = 20

// site is a cluster behind a router.
type site struct {
	*testsite.Site
	name         string
	network      lan.Network
	storageNodes int
	reachedAt    []string // the addresses at which the other site calls the API of the storage nodes
}

// try runs a command of pmsapp, and returns its output. The error has what it has written to standard error.
func (s *site) try(input, command string) (string, error) {
	s.T.Helper()
	var messages bytes.Buffer
	ctx, cancel := context.WithTimeout(s.Ctx, longestWait)
	defer cancel()
	cmd := s.Command(ctx, command)
	cmd.Stdin, cmd.Stderr = strings.NewReader(input), &messages
	out, err := cmd.Output()
	s.T.Logf("%s %s# pmsapp %s\n%s%s", time.Now().Format(time.TimeOnly), s.name, command, &messages, out)
	if err != nil {
		err = fmt.Errorf("pmsapp %s: %w: %s", command, err, &messages)
	}
	return string(out), err
}

// run runs a command that has to succeed.
func (s *site) run(format string, args ...any) string {
	s.T.Helper()
	out, err := s.try("", fmt.Sprintf(format, args...))
	s.Must(err)
	return out
}

// insist repeats a command until it succeeds, because a logout or a new leader takes a moment.
func (s *site) insist(input, format string, args ...any) (out string) {
	s.T.Helper()
	s.Within(local.Timeout).Retry("a command to succeed", func(ctx context.Context) (err error) {
		out, err = s.try(input, fmt.Sprintf(format, args...))
		if err != nil {
			await.Sleep(ctx, time.Second) // Each attempt starts a process.
		}
		return err
	})

	return out
}

// refuses runs a command that has to fail with a message that contains the text why.
func (s *site) refuses(why, format string, args ...any) {
	s.T.Helper()
	if _, err := s.try("", fmt.Sprintf(format, args...)); err == nil || !strings.Contains(err.Error(), why) {
		s.T.Fatalf("%s was not refused with %q: %v", format, why, err)
	}
}

// refusesDemotion first waits until the standby answers in time, because a demotion only warns otherwise.
func (s *site) refusesDemotion(why string) {
	s.T.Helper()

	s.wait("the standby's answer", func(ctx context.Context) (bool, error) {
		plan, err := s.Client().DemoteSite(ctx, api.DemoteSite{DryRun: true})
		return err == nil && !plan.Unanswered, err
	})
	s.refuses(why, "standby demote --yes")
}

func (s *site) addressFlag() string { return "--address " + strings.Join(s.reachedAt, ",") }

// pairWith makes the site the standby of another one, with the shortest interval.
func (s *site) pairWith(primary *site) {
	s.T.Helper()
	s.insist(primary.run("standby invite --every 1m %s", primary.addressFlag()), "standby pair --yes")
}

// moveTo makes a planned move. It returns the instant of the last cut, which is this site's first recovery point.
func (s *site) moveTo(standby *site) time.Time {
	s.T.Helper()
	began := time.Now()
	s.insist("", "standby demote --yes")
	standby.run("standby promote --yes %s", standby.addressFlag())
	s.await("the former primary to be the standby", func(p api.Standby) bool { return p.Role == api.SiteStandby })
	return s.awaitPoint(began).Time
}

// wait waits until f returns true. Polls for minutes would cost more than the test's work, so they slow down unless the
// test measures times.
func (s *site) wait(what string, f func(context.Context) (bool, error)) {
	s.T.Helper()
	polls := 0
	s.Within(longestWait).Await(what, func(ctx context.Context) (bool, error) {
		if polls++; polls > quickPolls && !*figures {
			await.Sleep(ctx, time.Second)
		}
		return f(ctx)
	})
}

// await waits until f accepts the state of the pair, and returns that.
func (s *site) await(what string, f func(api.Standby) bool) (p api.Standby) {
	s.T.Helper()
	s.wait(what, func(ctx context.Context) (_ bool, err error) {
		p, err = s.Client().Standby(ctx)
		return err == nil && f(p), errors.Join(err, fmt.Errorf("%s has %+v", s.name, p))
	})
	return p
}

// awaitPoint returns the first whole recovery point of an instant after the given one.
func (s *site) awaitPoint(after time.Time) api.RecoveryPoint {
	s.T.Helper()
	fits := func(p api.RecoveryPoint) bool { return p.Whole && p.Time.After(after) && p.Pinned != "before-failback" }
	all := s.await("a recovery point", func(p api.Standby) bool { return slices.ContainsFunc(p.Points, fits) }).Points
	return all[slices.IndexFunc(all, fits)]
}

func (s *site) newestPoint() api.RecoveryPoint {
	s.T.Helper()
	all := s.await("a recovery point", func(p api.Standby) bool { return len(p.Points) > 0 }).Points
	return all[len(all)-1]
}

// awaitStatus waits until the site has a leader that serves all volumes, and f accepts its status.
func (s *site) awaitStatus(what string, f func(api.Status) bool) api.Status {
	s.T.Helper()
	st, err := s.WaitStatus(s.Ctx, what, longestWait, func(st api.Status) bool {
		return st.Bound && !slices.ContainsFunc(st.Volumes, func(v api.Volume) bool { return !v.Served }) && f(st)
	})
	if err != nil {
		s.T.Fatalf("%v: %s has the warnings %q", err, s.name, st.Warnings)
	}
	return st
}

func (s *site) awaitInSync() api.Status {
	s.T.Helper()
	return s.awaitStatus("all replicas to be in sync", testsite.AllInSync)
}

func (s *site) awaitWarning(kind string, isWanted bool) {
	s.T.Helper()
	s.awaitStatus(fmt.Sprintf("the warning %s to be there: %v", kind, isWanted), func(st api.Status) bool {
		return testsite.HasAlert(st, kind) == isWanted
	})
}

// killAll kills all nodes, and startAll starts them again.
func (s *site) killAll() {
	s.T.Helper()
	for i := range s.Nodes {
		s.Must(s.Kill(i))
	}
}

func (s *site) startAll() {
	s.T.Helper()
	for i := range s.Nodes {
		s.Must(s.Start(i))
	}
	s.awaitInSync()
}
