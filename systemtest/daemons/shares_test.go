package daemons

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// mountShare creates a share, exports it, and mounts it like a client that tries all nodes in turn.
func mountShare(c *testsite.Site, replicas int, nodes ...string) (*nfsclient.Client, nfs3.Handle) {
	c.T.Helper()
	if err := program.RetryOnConflict(c.Ctx, func(ctx context.Context) error {
		_, err := c.Client().CreateShare(ctx, api.NewVolume{Name: "s", Size: 256 << 20, Replicas: replicas,
			Nodes: nodes})
		return err
	}); err != nil {
		c.T.Fatal(err)
	}
	s, err := c.Client().SetShareRule(c.Ctx, "s",
		api.NewShareRule{Client: "127.0.0.0/8", Squash: "none", Secure: new(false)})
	if err != nil || len(s.Rules) != 1 || s.Path != "/s" {
		c.T.Fatalf("expected the share /s with one rule, got %+v, %v", s, err)
	}
	return remount(c)
}

// remount mounts the share that mountShare has made.
func remount(c *testsite.Site) (*nfsclient.Client, nfs3.Handle) {
	c.T.Helper()
	cfg := nfsclient.Dial("")
	next := 0
	cfg.Dial = func(ctx context.Context) (net.Conn, error) {
		n := c.Nodes[next%len(c.Nodes)]
		next++
		return (&net.Dialer{Timeout: time.Second}).DialContext(ctx, "tcp", n.Config.Address.NFS)
	}
	cfg.Timeout, cfg.Retry = 3*time.Second, 20*time.Millisecond
	cl := nfsclient.New(cfg)
	c.T.Cleanup(cl.Close)
	ctx, cancel := context.WithTimeout(c.Ctx, local.Timeout)
	defer cancel()
	for { // a follower may not know the share yet
		h, _, err := cl.Mount(ctx, "/s")
		if err == nil {
			return cl, h
		}
		select {
		case <-ctx.Done():
			c.T.Fatalf("expected to mount the share, got %v", err)
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// TestShareOverALeadersDeath: a client creates, fills, renames and removes files while leaders are killed again and
// again. There is no error and no stale handle, and every operation is done exactly once.
func TestShareOverALeadersDeath(t *testing.T) {
	t.Parallel()
	c := testsite.New(t, testsite.Options{Nodes: 3, NFS: true})
	cl, root := mountShare(c, 3)
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	kept, err := cl.Create(ctx, nfs3.CreateArgs{Where: nfs3.DirOp{Dir: root, Name: "kept"}, How: nfs3.Guarded})
	if err != nil {
		t.Fatal(err)
	}
	const workers = 6
	stop := make(chan struct{})
	type result struct {
		left map[string][]byte
		n    int
		err  error
	}
	results := make(chan result, workers)
	for w := range workers {
		go func() {
			r := result{left: map[string][]byte{}}
			r.n, r.err = churn(ctx, cl, root, fmt.Sprint("w", w, "-"), stop, r.left)
			results <- r
		}()
	}
	whole := func() (api.Status, error) {
		return c.WaitStatus(ctx, "all replicas to be in sync", local.Timeout, func(s api.Status) bool {
			ok := s.Leader != "" && len(s.Volumes) == 1 && s.Volumes[0].Served && synced(s) == 3
			for _, n := range s.Nodes {
				ok = ok && n.State == "alive" && n.Voter
			}
			return ok
		})
	}
	longest := time.Duration(0)
	var mtime nfs3.Time
	for round := range 3 {
		st, err := whole()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := cl.Write(ctx, kept.File, uint64(round)*5000, bytes.Repeat([]byte{byte(round + 1)}, 5000),
			nfs3.FileSync); err != nil {
			t.Fatal(err)
		}
		leader := slices.IndexFunc(c.Nodes, func(n *local.Node) bool { return n.Name == st.Leader })
		begin := time.Now()
		c.Must(c.Kill(leader))
		a, err := cl.Getattr(ctx, kept.File)
		if err != nil {
			t.Fatal("after the death of ", st.Leader, ": ", err)
		}
		longest = max(longest, time.Since(begin))
		if later := a.Mtime.Seconds > mtime.Seconds || a.Mtime.Seconds == mtime.Seconds &&
			a.Mtime.Nseconds > mtime.Nseconds; !later || a.Filesize != uint64(round+1)*5000 {
			t.Fatalf("round %d: %+v after %+v", round, a, mtime)
		}
		mtime = a.Mtime
		c.Must(c.Start(leader))
	}
	close(stop)
	all := map[string][]byte{"kept": append(append(bytes.Repeat([]byte{1}, 5000), bytes.Repeat([]byte{2}, 5000)...),
		bytes.Repeat([]byte{3}, 5000)...)}
	total := 0
	for range workers {
		r := <-results
		if r.err != nil {
			t.Fatal(r.err)
		}
		total += r.n
		maps.Copy(all, r.left)
	}
	t.Logf("%d files made; the longest standstill of one call was %v", total, longest)
	names := map[string]bool{}
	var cookie uint64
	for {
		l, err := cl.Readdirplus(ctx, nfs3.ReaddirplusArgs{Dir: root, Cookie: cookie, DirCount: 8192, MaxCount: 32768})
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range l.Entries {
			cookie = e.Cookie
			if e.Name != "." && e.Name != ".." {
				names[e.Name] = true
			}
		}
		if l.EOF {
			break
		}
	}
	for name, want := range all {
		f, err := cl.Lookup(ctx, root, name)
		if err != nil {
			t.Fatal(name, err)
		}
		got, err := cl.Read(ctx, f.File, 0, 100<<10)
		if err != nil || !bytes.Equal(got.Data, want) {
			t.Fatal(name, len(got.Data), len(want), err)
		}
		delete(names, name)
	}
	if len(names) > 0 {
		t.Fatal("too many files: ", names)
	}
	// When the export is removed, its restrictions end as well. A node that has just started does not know the admin's
	// token yet.
	if _, err := whole(); err != nil {
		t.Fatal(err)
	}
	if err := c.Client().UnexportShare(ctx, "s", ""); err != nil {
		t.Fatal(err)
	}
	if _, err := cl.Getattr(ctx, kept.File); !errors.Is(err, nfs3.ErrStale) {
		t.Fatal(err)
	}
	if err := c.Client().DeleteShare(ctx, "s", true); err != nil {
		t.Fatal(err)
	}
}

// churn works with its own files until stop is closed. The result of each call must be as if it was done once. The
// files that are there at the end are put into left.
func churn(ctx context.Context, cl *nfsclient.Client, root nfs3.Handle, prefix string, stop <-chan struct{},
	left map[string][]byte) (n int, err error) {
	for ; ; n++ {
		select {
		case <-stop:
			return n, nil
		default:
		}
		at := nfs3.DirOp{Dir: root, Name: fmt.Sprint(prefix, n)}
		f, err := cl.Create(ctx, nfs3.CreateArgs{Where: at, How: nfs3.Guarded})
		if err != nil {
			return n, fmt.Errorf("creating %s: %w", at.Name, err)
		}
		p := []byte(strings.Repeat(at.Name+" ", 1+n%2000))
		if _, err := cl.Write(ctx, f.File, 0, p, nfs3.Unstable); err != nil {
			return n, fmt.Errorf("writing %s: %w", at.Name, err)
		}
		if _, err := cl.Commit(ctx, f.File, 0, 0); err != nil {
			return n, fmt.Errorf("committing %s: %w", at.Name, err)
		}
		to := nfs3.DirOp{Dir: root, Name: at.Name + "-moved"}
		if _, _, err := cl.Rename(ctx, at, to); err != nil {
			return n, fmt.Errorf("renaming %s: %w", at.Name, err)
		}
		left[to.Name] = p
		if n >= 20 { // the latest ones stay
			old := fmt.Sprint(prefix, n-20, "-moved")
			if _, err := cl.Remove(ctx, root, old); err != nil {
				return n, fmt.Errorf("removing %s: %w", old, err)
			}
			delete(left, old)
		}
	}
}
