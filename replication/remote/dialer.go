package remote

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"

	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/ioloop"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// DialerConfig configures a Dialer.
type DialerConfig struct {
	Cluster ids.Cluster
	Self    ids.Node
	Key     []byte // the cluster's key
	// Portal returns the address of a node's target, as host:port.
	Portal func(ids.Node) (string, error)
	// TLS returns the configuration for a connection to a node. If TLS is nil, sessions are not encrypted.
	TLS func(ids.Node) (*tls.Config, error)
	// CompressesGuests reports whether the writes and reads of guests may be compressed although the session is
	// encrypted. Changes also apply to sessions that are already open. It must not block. The default is false.
	CompressesGuests func() bool
	// Timeouts returns the present timeouts. Changes also apply to sessions that are already open. The default is
	// initiator.PeerTimeouts.
	Timeouts func() initiator.Timeouts
	Log      *slog.Logger // slog.Default if nil
	// Dial makes TCP connections. The default is a net.Dialer.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Loops are the I/O loops that serve a session while its commands are small (initiator.Config.Loops). It may be
	// nil.
	Loops *ioloop.Group
}

// Dialer opens sessions with other nodes. It implements peer.Dialer and peer.ServerDialer, and is safe for concurrent
// use.
type Dialer struct{ cfg DialerConfig }

// NewDialer returns a Dialer.
func NewDialer(cfg DialerConfig) *Dialer {
	if cfg.Timeouts == nil {
		cfg.Timeouts = initiator.PeerTimeouts
	}
	if cfg.Log == nil {
		cfg.Log = slog.Default()
	}
	if cfg.TLS == nil || cfg.CompressesGuests == nil {
		isPlain := cfg.TLS == nil // then lengths tell nothing that the data does not
		cfg.CompressesGuests = func() bool { return isPlain }
	}
	return &Dialer{cfg}
}

// ErrNode is returned when the address of a node's target is not known.
var ErrNode = errors.New("the node's portal is not known")

// isidOf returns the initiator port (ISID) of a client. Sessions of the same epoch use the same port. So a new login
// reinstates the session: the node's target first ends the old one (invariant 4, dead writes stay dead). Another
// epoch has another port. So if a login of an old epoch arrives late, it cannot end a session of a newer one. A
// delegated server uses different ports from a leader.
func isidOf(by client) iscsi.ISID {
	e, server := by.epoch, byte(0)
	if !by.server.IsZero() {
		server = 0x80
	}
	return iscsi.ISID{0x80, byte(e>>32) | server, byte(e >> 24), byte(e >> 16), byte(e >> 8), byte(e)}
}

// peerQueue bounds the number of commands under way in a session. The mirror never has so many. If there are more,
// the session ends.
const peerQueue = 1 << 16

// Open logs in to a node under an epoch and fences it (peer.Dialer). This ends an earlier session with that node under
// the same epoch. Open returns a *peer.EpochError, an error of initiator.Dial, or one of FENCE.
func (d *Dialer) Open(ctx context.Context, node ids.Node, e peer.Epoch) (peer.Session, error) {
	return d.open(ctx, node, client{epoch: e})
}

// OpenServer logs in to a node as a server, which serves volumes in the place of the leader of epoch e
// (peer.ServerDialer). It ends this node's earlier session of the same kind with that node. If the other node runs a
// version without delegation, OpenServer fails with initiator.ErrLogin before any command is sent.
func (d *Dialer) OpenServer(ctx context.Context, node ids.Node, e peer.Epoch) (peer.Session, error) {
	return d.open(ctx, node, client{epoch: e, server: d.cfg.Self})
}

func (d *Dialer) open(ctx context.Context, node ids.Node, by client) (peer.Session, error) {
	portal, err := d.cfg.Portal(node)
	if err != nil {
		return nil, fault.At("node "+node.String(), fmt.Errorf("%w: %w", ErrNode, err))
	}
	leader, other := Secrets(d.cfg.Key)
	timeouts := func() initiator.Timeouts {
		t := d.cfg.Timeouts()
		t.Command = t.Recovery
		return t
	}
	wish := iscsi.DefaultPreferences()
	wish.HeaderDigest, wish.DataDigest = iscsi.DigestAlways, iscsi.DigestAlways // invariant 16 (checksums)
	wish.FirstBurst = FirstBurst
	late := make(chan struct{}, 1)
	in, err := initiator.Dial(ctx, initiator.Config{
		Portal: portal, Initiator: TargetName(d.cfg.Self), Target: TargetName(node),
		ISID: isidOf(by), Own: leader, Peer: other, Wish: wish,
		Vendor:   append(loginKeys(d.cfg.Cluster, by), compressionKey()),
		Timeouts: timeouts(), CurrentTimeouts: timeouts, Queue: peerQueue, Log: d.cfg.Log,
		Dial: d.withTLS(node, d.cfg.Dial), Loops: d.cfg.Loops,
		OnLate: func() {
			select {
			case late <- struct{}{}:
			default:
			}
		},
	})
	if err != nil {
		return nil, fault.At("node "+node.String(), refusedEpoch(err, by.epoch))
	}
	for _, k := range loginKeys(d.cfg.Cluster, by) {
		if v, _ := iscsi.Lookup(in.Keys(), k.Key); v != k.Value {
			in.Close()
			<-in.Done()
			return nil, fmt.Errorf("node %s answered %s=%.40q: %w", node, k.Key, v, initiator.ErrLogin)
		}
	}
	s := newSession(in, by.epoch)
	if slices.Contains(in.Keys(), compressionKey()) {
		s.compressor, s.compressesGuests = newCompressor(), d.cfg.CompressesGuests
	}
	if err := s.start(ctx, late); err != nil {
		return nil, fault.At("fencing node "+node.String(), err)
	}
	return s, nil
}

var _ peer.ServerDialer = (*Dialer)(nil)
