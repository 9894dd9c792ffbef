package appliance

import (
	"context"
	"crypto/tls"
	"errors"
	"time"

	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/internal/twonodes"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/remote"
	"github.com/pmsapp/pmsapp/target"
)

// Nodes log in to each other's replicas with keys that can change while the nodes run (pmsapp cluster rekey). A change
// of keys does not affect existing sessions. Each new login uses the current keys, and uses TLS if the catalog
// currently enables it.

// loginProvider provides all iSCSI targets, both for hosts and for other nodes. The function peers returns the target
// that contains this node's replicas. That field is nil on a witness.
type loginProvider struct {
	hosts *targets.Registry
	peers func() *targets.NodeTarget
	state func() *catalog.State
}

var _ target.Provider = loginProvider{}

// withCurrentKeys returns the provider with the keys that are valid now.
func (p loginProvider) withCurrentKeys() targets.Provider {
	all := targets.Provider{Hosts: p.hosts, Encrypts: p.state().EncryptsReplicaTraffic()}
	if p.peers != nil {
		all.Peers = p.peers()
	}
	return all
}

// Credentials implements target.Provider. It returns how a login must authenticate, using the current keys.
func (p loginProvider) Credentials(l target.Login) (iscsi.Auth, error) {
	return p.withCurrentKeys().Credentials(l)
}

// Open implements target.Provider. It opens the target that a login names, using the current keys.
func (p loginProvider) Open(l target.Login) (target.OpenResult, error) {
	return p.withCurrentKeys().Open(l)
}

// Discover implements target.Provider. It lists the targets that a discovery session may see.
func (p loginProvider) Discover(l target.Login) []target.Discovered {
	return p.withCurrentKeys().Discover(l)
}

// keyedDialer opens sessions with the replicas of other nodes, and authenticates with the keys that are valid now.
type keyedDialer struct {
	replicaDialer
	remote remote.DialerConfig
	keys   func() [][]byte // the present key first; a second one if another node may already use the next key
	tls    func(ids.Node) (*tls.Config, error)
	state  func() *catalog.State
}

// While two nodes change to new keys, which takes milliseconds, one of them may refuse the other. A refused login is
// repeated for rekeyRetryWindow, with pauses of rekeyRetryPause.
const (
	rekeyRetryWindow = time.Second
	rekeyRetryPause  = 50 * time.Millisecond
)

// Open implements peer.Dialer. It opens a session with the replicas of node n, as the leader of epoch e.
func (d keyedDialer) Open(ctx context.Context, n ids.Node, e peer.Epoch) (peer.Session, error) {
	if n == d.self {
		return d.replicaDialer.Open(ctx, n, e)
	}
	return d.logIn(ctx, n, func(r *remote.Dialer) (peer.Session, error) { return r.Open(ctx, n, e) })
}

// OpenServer implements peer.ServerDialer. It opens a session with the replicas of node n, for volumes that the leader
// of epoch e has delegated to this node.
func (d keyedDialer) OpenServer(ctx context.Context, n ids.Node, e peer.Epoch) (peer.Session, error) {
	if n == d.self {
		return d.openOwnAsServer(ctx, e)
	}
	if err := d.awaitEpoch(ctx, e); err != nil {
		return nil, err
	}
	return d.logIn(ctx, n, func(r *remote.Dialer) (peer.Session, error) { return r.OpenServer(ctx, n, e) })
}

// errCatalogBehind is returned if this node, as a serving node, has to log in under an epoch that its copy of the
// catalog does not contain yet.
var errCatalogBehind = errors.New("this node's copy of the catalog is behind")

// awaitEpoch waits until this node's catalog has applied the take-over of an epoch. An older state of the catalog may
// lack the command that enabled TLS between nodes. A session opened with that state would stay unencrypted for the
// whole epoch.
func (d keyedDialer) awaitEpoch(ctx context.Context, e peer.Epoch) error {
	ctx, cancel := context.WithTimeout(ctx, rekeyRetryWindow)
	defer cancel()
	for d.state().Epoch < e {
		if !await.Sleep(ctx, time.Millisecond) {
			return errCatalogBehind
		}
	}
	return nil
}

// errForcedApart is returned instead of a session with a node that this cluster has left behind by a forced quorum. The
// other node may have forced quorum too, and accepted writes of its own. So its replicas must be neither fenced nor
// overwritten (invariant 31).
var errForcedApart = errors.New("the cluster has gone on without it, and it has not answered since")

// logIn opens a session with another node by calling open with each key until the node accepts one.
func (d keyedDialer) logIn(ctx context.Context, n ids.Node, open func(*remote.Dialer) (peer.Session, error)) (
	peer.Session, error) {
	if twonodes.IsExcluded(d.state(), n) {
		return nil, errForcedApart
	}
	for begun := time.Now(); ; {
		var last error
		for _, key := range d.keys() {
			cfg := d.remote
			cfg.Key = key
			if d.state().EncryptsReplicaTraffic() {
				cfg.TLS = d.tls
			}
			s, err := open(remote.NewDialer(cfg))
			if err == nil || !isKeyRefused(err) {
				return s, err
			}
			last = err
		}
		if time.Since(begun) > rekeyRetryWindow {
			return nil, last
		}
		if !await.Sleep(ctx, rekeyRetryPause) {
			return nil, last
		}
	}
}

// isKeyRefused reports whether a login failed because the other node did not accept the key.
func isKeyRefused(err error) bool {
	var r *initiator.RefusedError
	return errors.As(err, &r) && r.Status == iscsi.LoginAuthFailed
}
