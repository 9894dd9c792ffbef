package diskencryption

import (
	"context"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/private"
)

// This file checks the key server that an admin names.

// keyServer resolves e.KeyServer, which is either the name of a node or the URL of an external tang server. For a URL
// it fetches the server's key.
func (m *Manager) keyServer(ctx context.Context, st *catalog.State, e api.EncryptDisks) (catalog.KeyServer, error) {
	if _, isNode := st.NodeNamed(e.KeyServer); isNode || e.KeyServer == "" {
		return catalog.KeyServer{Node: e.KeyServer}, nil
	}
	at := strings.TrimSuffix(e.KeyServer, "/")
	responses, _ := callAll(ctx, m.cfg.Cluster, m.liveNodes(), callIsOwnServer, at, m.handleIsOwnServer)
	for _, n := range st.PresentNodes() {
		if responses[n.ID] || hasAddress(st, n, at) {
			return catalog.KeyServer{}, api.Errorf(api.ErrInvalid.In("key_server"),
				"run tang on a machine that is no node, no host of a node, and no guest on such a host",
				"%.100s is on the machine of %s, so whoever steals that machine could unlock it",
				private.URL(at).Server(), n.Name)
		}
	}
	key, err := m.cfg.FetchKey(ctx, at)
	if err != nil {
		return catalog.KeyServer{}, api.Errorf(api.ErrInvalid.In("key_server"),
			"name a node, or a machine that runs tang", "%v", err)
	}
	if e.Thumbprint != "" && e.Thumbprint != key.ID {
		return catalog.KeyServer{}, api.Errorf(api.ErrInvalid.In("thumbprint"),
			"grep -l ECMR /var/lib/tang/*.jwk shows the thumbprint on the server",
			"%s shows the key %s, and not %.100s: another machine may answer in its place", at, key.ID, e.Thumbprint)
	}
	if was := st.DiskEncryption.Server; was.URL == at && was.Key.ID == key.ID {
		return was, nil
	}
	// This port means the built-in key server of some node. That server would rotate its keys, and delete the old ones,
	// without regard for this cluster's bindings.
	if u, _ := url.Parse(at); u.Port() == catalog.KeyServerPort {
		return catalog.KeyServer{}, api.Errorf(api.ErrInvalid.In("key_server"), "give the name of that node",
			"port %s belongs to the key servers of nodes, which change their keys", catalog.KeyServerPort)
	}
	return catalog.KeyServer{URL: at, Key: key}, nil
}

// hasAddress reports whether the catalog has the host of a URL as an address of a node. This check also works for nodes
// that do not answer.
func hasAddress(st *catalog.State, n catalog.Node, server string) bool {
	u, err := url.Parse(server)
	if err != nil || u.Hostname() == "" {
		return false
	}
	a, _ := netip.ParseAddr(u.Hostname())
	a = a.Unmap()
	return slices.ContainsFunc([]string{n.Address, n.API, n.Portal, n.PeerPortal, n.NFS}, func(at string) bool {
		host, _, _ := net.SplitHostPort(at)
		return strings.EqualFold(host, u.Hostname()) || host == a.String()
	}) || slices.ContainsFunc(n.Cables(), func(cable netip.Prefix) bool { return cable.Addr() == a }) ||
		slices.ContainsFunc(st.Homes, func(h catalog.HomeAddress) bool { return h.Node == n.ID && h.Address == a })
}

func (m *Manager) handleIsOwnServer(ctx context.Context, server string) (bool, error) {
	return m.cfg.IsOnThisMachine(ctx, server)
}

// watchServer checks whether the external key server runs on this node's own machine, and stores the result for
// HasKeyServer. It keeps the previous result while the name of the server cannot be resolved.
func (m *Manager) watchServer(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	server := m.cfg.Cluster.State().DiskEncryption.Server.URL
	if isHere, err := m.handleIsOwnServer(ctx, server); isHere {
		m.ownServer.Store(&server)
	} else if err == nil {
		m.ownServer.Store(new(string))
	}
	return nil
}

// HasKeyServer reports whether the external key server, which an admin has named by its URL, runs on this node's own
// machine. Whoever steals the machine could then unlock it.
func (m *Manager) HasKeyServer() bool {
	st := m.cfg.Cluster.State()
	server := st.DiskEncryption.Server.URL
	return server != "" && (server == *m.ownServer.Load() || hasAddress(st, st.Nodes[m.cfg.Cluster.Self()], server))
}
