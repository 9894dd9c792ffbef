package jobs

import (
	"context"
	"io"
	"net"
	"time"

	"github.com/pmsapp/pmsapp/appliance/backup/jobs/child"
	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/appliance/backup/repository/address"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/panicguard"
)

// ErrNoSecrets is returned for a repository whose secrets nobody has given since the catalog was restored.
var ErrNoSecrets = fault.New(fault.Conflict, "the restored catalog lacks the repository's passphrase and keys",
	"pmsapp status names the command that gives them")

// Location says where a repository is, and how it is opened.
type Location struct {
	Node   string // the name of the node on which the child runs; empty: it runs on this one
	Config repository.Config

	secrets catalog.Secrets // those that Config has
}

// LocationOf returns the location of a repository. The repository need not be in the catalog yet.
func LocationOf(r catalog.Repository) Location {
	c := repository.Config{Address: r.Address, Passphrase: string(r.Secrets.Passphrase), ID: r.Unique, CA: r.CA,
		Fingerprint: r.Fingerprint, ReadOnly: r.ReadOnly, AsOf: r.AsOf, LockDays: r.LockDays, Limit: r.Limit,
		DownloadLimit: r.DownloadLimit}
	if a, _ := address.Parse(r.Address); a.Kind == address.SFTP { // the child reports an address that is wrong
		c.SSHKey = string(r.Secrets.Key)
	} else {
		c.AccessKey, c.SecretKey = string(r.Secrets.KeyID), string(r.Secrets.Key)
	}
	return Location{r.Node, c, r.Secrets}
}

// readOnly returns the same location, to be opened read-only. A user waits for such reads, so they have no bandwidth
// limit.
func (p Location) readOnly() Location {
	p.Config.ReadOnly, p.Config.DownloadLimit = true, 0
	return p
}

var errNoNode = fault.New(fault.Conflict, "the node of the repository cannot be used",
	"start that node, or name another one with pmsapp repository set --node")

// startChild starts a child process on the named node, or on this one if node is empty. The child lives until ctx ends,
// and must be closed.
func (j *Jobs) startChild(ctx context.Context, node string, h child.Hooks) (*child.Child, error) {
	var conn io.ReadWriteCloser
	var err error
	switch n, ok := j.cfg.Cluster.State().RepositoryNode(catalog.RepositorySettings{Node: node}); {
	case node == "" || n.ID == j.cfg.Cluster.Self():
		conn, err = j.cfg.Start()
	case !ok || n.Witness:
		err = fault.In("node", fault.Because(errNoNode, "the cluster has no storage node %.100q", node))
	default:
		if conn, err = j.cfg.Cluster.DialBackup(ctx, n.ID); err != nil {
			err = fault.Because(errNoNode, "node %s, which reaches the repository, does not answer: %v", node, err)
		}
	}
	if err != nil {
		return nil, err
	}
	h.Log = j.cfg.Log
	return child.Attach(ctx, conn, h), nil
}

// checkNodeReachable returns errNoNode unless a node can run a child now.
func (j *Jobs) checkNodeReachable(ctx context.Context, node string) error {
	c, err := j.startChild(ctx, node, child.Hooks{})
	if err != nil {
		return err
	}
	defer c.Close()
	if c.LowerPriority() != nil {
		return fault.Because(errNoNode, "node %s, which reaches the repository, does not answer", node)
	}
	return nil
}

// redact takes the secrets out of the text of an error, because a server may repeat what it was sent.
func (p Location) redact(err error) error {
	if err == nil {
		return nil
	}
	if text := p.secrets.Hide(err.Error()); text != err.Error() {
		return fault.Because(err, "%s", text)
	}
	return err
}

// openRepository starts a child process for a long-running task, and tells it to open a repository.
func (j *Jobs) openRepository(ctx context.Context, p Location, h child.Hooks) (*child.Child, error) {
	c, err := j.startChild(ctx, p.Node, j.withTrafficCounter(p, h))
	if err != nil {
		return nil, err
	}
	if err := openAtLowPriority(c, p); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// reconnectTimeout is how long a job waits for a broken network connection to come back. If it failed instead, it would
// lose all that it has sent since its last checkpoint.
const reconnectTimeout = 5 * time.Minute

// openAtLowPriority has a child open a repository, and then lower its priority in favour of guests (invariant 39).
// Short queries keep the normal priority, so that a busy node still responds to users.
func openAtLowPriority(c *child.Child, p Location) error {
	p.Config.ReconnectTimeout = reconnectTimeout
	if _, err := c.Open(p.Config); err != nil {
		return err
	}
	return c.LowerPriority()
}

// confirmTimeout is how long a child waits until a quorum has confirmed that this node leads.
const confirmTimeout = 10 * time.Second

// confirmLeadership returns an error unless a quorum confirms now that this node leads under the epoch.
func (j *Jobs) confirmLeadership(ctx context.Context, epoch uint64) error {
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	if !j.cfg.Cluster.VerifyLeader(ctx) || j.cfg.Cluster.State().Epoch != epoch {
		return errNotLeader
	}
	return nil
}

// Relay starts a child process on this node on behalf of the leader, which is another node. It copies bytes between the
// leader's connection and the child until either side closes. It closes conn.
func (j *Jobs) Relay(conn net.Conn, from ids.Node) {
	defer conn.Close()
	if c := j.cfg.Cluster; from != c.Leader() || c.State().Nodes[c.Self()].Witness {
		return
	}
	process, err := j.cfg.Start()
	if err != nil {
		j.cfg.Log.Warn("the leader cannot use a repository of this node", "err", err)
		return
	}
	var work panicguard.Group
	pass := func(to io.Writer, from io.Reader) {
		_, _ = io.Copy(to, from) // both ends notice the end of the connection, whatever its reason is
		process.Close()
		conn.Close()
	}
	work.Go(func() { pass(process, conn) })
	pass(conn, process)
	work.Wait()
}
