package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/container"
)

type nodeRestartCmd struct {
	For time.Duration `help:"How long at most to wait until a restart is safe. The turns of other nodes do not count." default:"10m" placeholder:"10m"`
}

func (nodeRestartCmd) examples() []example {
	return []example{
		{"Start the new program after an upgrade. You may run this on all nodes at once:", "pmsapp node restart"},
	}
}

// Help implements kong.HelpProvider.
func (nodeRestartCmd) Help() string {
	return "Also run this after you have replaced the program by hand, or if policy-rc.d forbids the package to " +
		"restart it.\n\n" +
		"systemctl restart pmsapp skips all checks. You need it in one case: the leader's restart waits because the " +
		"nodes' addresses disagree, and you have corrected them in the leader's configuration file."
}

func (cmd nodeRestartCmd) Run(e *env) error {
	switch {
	case len(e.API) > 0:
		return errors.New("this restarts the node of this machine: run it on that node, without --api")
	case container.Inside():
		return errors.New("this node runs in a container: begin its maintenance (pmsapp node maintenance NAME), and " +
			"then restart the container")
	case os.Geteuid() != 0:
		return errors.New("only root may restart the node: use sudo")
	}
	if err := e.call(func(*api.Client) error { return nil }); err != nil { // this machine is not a node
		return err
	}
	node := &localNode{e: e}
	if err := (&restartLock{node: node, report: e.printNotice}).restart(e.ctx, cmd.For); err != nil {
		return err
	}
	if node.inMaintenance {
		return e.done("The node has restarted, and has all its data. It is still in maintenance.\nTo end that, type: "+
			"pmsapp node maintenance %s --end", node.name)
	}
	return e.done("The node has restarted. All nodes are online, and every replica is in sync.")
}

// A cluster-wide lock makes sure that only one node restarts at a time. To take the lock, a node creates an API token
// with a fixed name, which fails while another node's token has that name. The token's secret is discarded. The lock
// thus needs no new API call, so leaders of older releases can grant it, too (docs/adr/restart-turns.md).
const (
	turnName = catalog.RestartTurn
	// turnLasts is the time after which a lock expires if it was not released. The restart must begin within turnBegins
	// after the lock was taken, and the node must be back within comeBackTimeout.
	turnLasts       = catalog.RestartTurnTimeout
	turnBegins      = time.Minute
	comeBackTimeout = 5 * time.Minute
	// turnAskLimit is the timeout for one round of queries to the cluster.
	turnAskLimit = 20 * time.Second
)

// restartable has the operations that a restartLock needs: checking and restarting this machine's node, and managing
// the API token that represents the lock.
type restartable interface {
	// firstObstacle returns the first reason not to restart now. After the restart, it returns what has not recovered
	// yet. It returns "" if there is no obstacle.
	firstObstacle(context.Context) string
	tokens(context.Context) ([]api.Access, error)
	addToken(context.Context, api.NewAccess) error
	removeToken(ctx context.Context, name string) error
	restart(context.Context) error
}

// restartLock restarts a node while holding the cluster-wide restart lock, so that no two nodes restart at once.
type restartLock struct {
	node   restartable
	report func(string)
	taken  time.Time // when this command took the lock; zero if it does not hold the lock
	// refused counts how many times in a row the leader has refused the lock although no holder was visible.
	refused int
}

func (t *restartLock) restart(ctx context.Context, timeout time.Duration) error {
	if err := t.await(ctx, timeout, t.tryAcquire); err != nil {
		return fmt.Errorf("the node was not restarted: %w", err)
	}
	// After an error the restart may still be under way, so the lock is not released, but left to expire.
	if err := t.node.restart(ctx); err != nil {
		return fmt.Errorf("restarting the node: %w; the restart may still be under way, so drills and maintenance "+
			"are refused for up to %.0f minutes", err, turnLasts.Minutes())
	}
	defer t.release(ctx)
	err := t.await(ctx, comeBackTimeout, func(ctx context.Context) (string, bool) {
		return t.node.firstObstacle(ctx),
			false
	})
	if err != nil {
		return fmt.Errorf("the node was restarted, but restart no other one yet: %w", err)
	}
	return nil
}

// await polls each second until no obstacle is left. The timeout is reset at each poll that finds the lock held by
// another node.
func (t *restartLock) await(ctx context.Context, limit time.Duration,
	ask func(context.Context) (lack string, isQueued bool)) error {
	pace, since, lack := waiter{pause: time.Second, quiet: 3 * time.Second, gap: 10 * time.Second, report: t.report},
		time.Now(), ""
	err := pace.until(ctx, func() (bool, string, error) {
		ctx, cancel := context.WithTimeout(ctx, turnAskLimit)
		defer cancel()
		var isQueued bool
		if lack, isQueued = ask(ctx); isQueued {
			since = time.Now()
		} else if lack != "" && time.Since(since) >= limit {
			return false, "", fmt.Errorf("after %v: %s", limit, lack)
		}
		return lack == "", "Waiting: " + lack, nil
	})
	return ifStopped(err, fmt.Errorf("interrupted: %s", lack))
}

// tryAcquire takes the restart lock if a restart is safe. The result lack says what prevents the restart, and is empty
// if the node may restart. isQueued says that another node holds the lock, or may have just held it.
func (t *restartLock) tryAcquire(ctx context.Context) (lack string, isQueued bool) {
	if lack = t.node.firstObstacle(ctx); lack != "" {
		other, _ := t.holder(ctx)
		return lack, isLiveRestartLock(other)
	}
	asked := time.Now()
	err := t.node.addToken(ctx, api.NewAccess{Name: turnName, Role: "read-only",
		Valid: int64(turnLasts.Seconds())})
	if err != nil {
		return t.whyRefused(ctx, err)
	}
	// Check again while holding the lock. Another node may have taken the lock and restarted since the first check.
	t.taken, t.refused = asked, 0
	if lack = t.node.firstObstacle(ctx); lack == "" && time.Since(asked) > turnBegins {
		lack = "this machine is too slow"
	}
	if lack != "" {
		t.release(ctx)
	}
	return lack, false
}

// whyRefused handles the leader's refusal to create the token that represents the restart lock. If another node holds
// the lock, the restart waits. If the cluster cannot create tokens at all, the node restarts without the lock.
//
// whyRefused concludes that the cluster cannot create tokens only after three refusals in a row with no visible holder.
// A single such refusal may be a race: another node held the lock, and has released it since.
func (t *restartLock) whyRefused(ctx context.Context, refusal error) (lack string, isQueued bool) {
	other, err := t.holder(ctx)
	switch {
	case other != nil:
		t.refused = 0
		return fmt.Sprintf("it is the turn of another restart, made by %s; if that was given up, run pmsapp token "+
			"remove %s", cmp.Or(other.MadeBy, "another node"), turnName), isLiveRestartLock(other)
	case err != nil && !isRefusal(err), !isRefusal(refusal):
		return refusal.Error(), false
	}
	if t.refused++; t.refused < 3 {
		return refusal.Error(), true
	}
	t.report(fmt.Sprintf("This cluster cannot give turns (%v), so restart no other node now.", refusal))
	return t.node.firstObstacle(ctx), false
}

// isRefusal tells whether an error is the leader's rejection of a request, as opposed to a failure such as a timeout.
func isRefusal(err error) bool {
	return errors.Is(err, api.ErrConflict) || errors.Is(err, api.ErrNotFound) || errors.Is(err, api.ErrInvalid)
}

// holder returns the API token that represents the restart lock, or nil if there is no such token. The returned token
// may have expired.
func (t *restartLock) holder(ctx context.Context) (*api.Access, error) {
	all, err := t.node.tokens(ctx)
	if i := slices.IndexFunc(all, func(a api.Access) bool { return a.Name == turnName }); i >= 0 {
		return &all[i], nil
	}
	return nil, err
}

// isLiveRestartLock tells whether a token is a restart lock that has not expired. The expiry time was set by the
// leader's clock, and is compared with this machine's clock.
func isLiveRestartLock(a *api.Access) bool {
	return a != nil && catalog.APIToken{Name: a.Name, Made: a.Made, Expires: a.Expires}.IsRestartTurn(time.Now())
}

// release releases the lock, unless it is so old that another node may hold it by now.
func (t *restartLock) release(ctx context.Context) {
	if !t.taken.IsZero() && time.Since(t.taken) < turnLasts-turnBegins {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), turnAskLimit)
		defer cancel()
		if err := t.node.removeToken(ctx, turnName); err != nil {
			t.report(fmt.Sprintf("Other nodes may wait for up to %v before they restart: %v", turnLasts, err))
		}
	}
	t.taken = time.Time{}
}
