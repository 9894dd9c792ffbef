package demo

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/nodes/drill"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ownfile"
	"github.com/pmsapp/pmsapp/replication/initiator"
)

// restartKilledNode starts the node that was killed, and waits until both replicas are in sync again.
func (s *demoRun) restartKilledNode(ctx context.Context) error {
	for i, n := range s.cluster.Nodes {
		if n.Running() {
			continue
		}
		if err := s.cluster.Start(i); err != nil {
			return err
		}
		s.printStep("%s is started again (process %d)", n.Name, n.PID())
	}
	began := time.Now()
	var progress atomic.Value
	progress.Store("the node comes up")
	var copied int64
	stop := s.showProgress(func() string { return progress.Load().(string) })
	_, err := s.cluster.WaitStatus(ctx, "both replicas to be in sync", 10*time.Minute, func(st api.Status) bool {
		all := len(st.Volumes) == 2 && len(st.Nodes) == nodes
		for _, v := range st.Volumes {
			for _, r := range v.Replicas {
				all = all && r.State == "in sync"
				if r.Total > 0 {
					copied = max(copied, r.Copied)
					progress.Store(fmt.Sprintf("resync of %s: %s of %s done, %s copied", r.Node,
						humanize.Size(r.Done),
						humanize.Size(r.Total), humanize.Size(r.Copied)))
				}
			}
		}
		for _, n := range st.Nodes {
			all = all && n.State == "alive"
		}
		return all
	})
	stop()
	if err != nil {
		return err
	}
	copied = max(copied, s.resyncedBytes(ctx))
	s.printStep("Resync done in %.1f s: %s copied", time.Since(began).Seconds(), humanize.Size(copied))
	s.reports = append(s.reports, fmt.Sprintf("resync          %s copied in %.1f s after the restart",
		humanize.Size(copied),
		time.Since(began).Seconds()))
	return nil
}

// readFromReturned hands the leadership over to the node that was restarted, and verifies all written data through that
// node.
func (s *demoRun) readFromReturned(ctx context.Context) error {
	st, err := s.cluster.Client().Status(ctx, false)
	if err != nil {
		return err
	}
	to := ""
	for _, v := range st.Volumes {
		for _, r := range v.Replicas {
			if v.Name == volume && r.Node != st.Leader {
				to = r.Node
			}
		}
	}
	began := time.Now()
	if err := s.cluster.Client().Transfer(ctx, to); err != nil {
		return fmt.Errorf("handing over to %s: %w", to, err)
	}
	next, err := s.wait(ctx, to+" to serve", 30*time.Second, func(st api.Status) bool {
		return st.Leader == to && allServed(st, 2) && st.Bound
	})
	if err != nil {
		return err
	}
	s.printStep("Handed over to %s (epoch %d) in %.2f s, as before maintenance of a host", to, next.Epoch,
		time.Since(began).Seconds())
	if n, err := s.load.Verify(ctx); err != nil {
		return err
	} else {
		s.printStep("All %d blocks read back there too", n)
	}
	if err := s.compareFiles(ctx); err != nil {
		return err
	}
	if s.image != nil {
		return s.compareImage(ctx)
	}
	return nil
}

func (s *demoRun) report(ctx context.Context) error {
	st, err := s.cluster.Client().Status(ctx, false)
	if err != nil {
		return err
	}
	s.printLine("")
	for _, r := range s.reports {
		s.printLine("  %s", r)
	}
	s.printLine("")
	return s.writeEnv(st)
}

// env returns the shell assignments for the file env, as pairs of name and value.
func (s *demoRun) env(st api.Status) [][2]string {
	url := func(portal string) string {
		return fmt.Sprintf("iscsi://%s/%s/%d", portal, s.lun.Target, s.lun.Number)
	}
	leader := max(s.cluster.Index(st.Leader), 0)
	var pids []string
	vars := [][2]string{{"LUN_URL", url(s.cluster.Virtual)}}
	for i, n := range s.cluster.Nodes {
		vars = append(vars, [2]string{fmt.Sprintf("LUN_URL_%d", i+1), url(n.Config.Address.Portal)})
		pids = append(pids, fmt.Sprint(n.PID()))
	}
	return append(vars,
		[2]string{"SHARE_URL", s.server.URL("/" + share)},
		[2]string{"API_URL", "https://" + s.cluster.Nodes[leader].Config.Address.API},
		[2]string{"TOKEN_FILE", s.cluster.TokenFile()},
		[2]string{"LEADER_PID", fmt.Sprint(s.cluster.Nodes[leader].PID())},
		[2]string{"PIDS", strings.Join(pids, " ")})
}

func (s *demoRun) writeEnv(st api.Status) error {
	var b strings.Builder
	for _, v := range s.env(st) {
		fmt.Fprintf(&b, "%s='%s'\n", v[0], strings.ReplaceAll(v[1], "'", `'\''`))
	}
	if err := ownfile.Replace(filepath.Join(s.cfg.Dir, envName), []byte(b.String())); err != nil {
		return fmt.Errorf("writing the addresses: %w", err)
	}
	return nil
}

// resyncedBytes finds in the event log how many bytes the resync has copied. The resync may have ended between two
// polls of the status.
func (s *demoRun) resyncedBytes(ctx context.Context) (most int64) {
	events, err := s.cluster.Client().Events(ctx, 0, 1000)
	if err != nil {
		return 0
	}
	for _, e := range events {
		if e.Kind == string(event.ResyncDone) && e.Arguments != nil {
			most = max(most, event.Decode(string(*e.Arguments)).Bytes)
		}
	}
	return most
}

var _ drill.Disk = (*initiator.Disk)(nil)
