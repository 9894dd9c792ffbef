package remote

import (
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"
	"strconv"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// These are the vendor keys of a login between nodes.
const (
	keyCluster  = "X-app.pmsapp.cluster"
	keyEpoch    = "X-app.pmsapp.epoch"
	keyAccepted = "X-app.pmsapp.accepted"
	keyServer   = "X-app.pmsapp.server"
)

// compressionKey returns the vendor key by which each end of a login says that it can decompress data.
func compressionKey() iscsi.Pair { return iscsi.Pair{Key: "X-app.pmsapp.compression", Value: "s2"} }

const namePrefix = "iqn.2026-11.app.pmsapp:node:"

// FirstBurst is how many bytes of a write a node may send to another one as unsolicited data, without waiting for an
// R2T. Both ends propose it, and the lower value counts. Each longer write takes one more round trip.
const FirstBurst = 1 << 20

// ErrName is returned for an iSCSI name that is not the name of a node.
var ErrName = errors.New("not the name of a node")

// TargetName returns the iSCSI name under which a node exports its replicas. As a leader, the node's initiator uses
// the same name.
func TargetName(n ids.Node) string { return namePrefix + n.String() }

// ParseTargetName returns the node that has an iSCSI name, or ErrName.
func ParseTargetName(s string) (ids.Node, error) {
	if len(s) < len(namePrefix) || s[:len(namePrefix)] != namePrefix {
		return ids.Node{}, ErrName
	}
	id, err := ids.Parse(s[len(namePrefix):])
	if err != nil {
		return ids.Node{}, fmt.Errorf("%w: %w", ErrName, err)
	}
	return ids.Node(id), nil
}

// Secrets derives two CHAP secrets from the cluster's key: one with which the initiator authenticates, and one with
// which the node's target does. They differ, to prevent a reflection attack, in which one end returns the other's proof
// as its own.
func Secrets(key []byte) (leader, node iscsi.Credentials) {
	derive := func(role string) iscsi.Credentials {
		h := hmac.New(sha256.New, key)
		h.Write([]byte("pmsapp session between nodes: " + role))
		return iscsi.Credentials{Name: "pmsapp-" + role, Secret: h.Sum(nil)}
	}
	return derive("leader"), derive("node")
}

// client identifies who logs in to a node: the leader of an epoch, or a node that serves volumes for it. It is sent in
// the vendor keys of the login.
type client struct {
	epoch  peer.Epoch
	server ids.Node // the node that serves volumes in the leader's place; zero if the leader itself logs in
}

// loginKeys returns the vendor keys that a client sends at login.
func loginKeys(c ids.Cluster, by client) []iscsi.Pair {
	keys := []iscsi.Pair{
		{Key: keyCluster, Value: c.String()},
		{Key: keyEpoch, Value: strconv.FormatUint(uint64(by.epoch), 10)},
	}
	if !by.server.IsZero() {
		keys = append(keys, iscsi.Pair{Key: keyServer, Value: by.server.String()})
	}
	return keys
}

// Refusal is the node's refusal of a login: the status and the keys of the response, and the reason for the log.
type Refusal struct {
	Status iscsi.LoginStatus
	Keys   []iscsi.Pair
	Why    string
}

func (r *Refusal) Error() string { return "login refused: " + r.Why }

// parseLogin reads the vendor keys of a login. It returns a *Refusal if a key is missing or wrong, or if it names
// another cluster.
func parseLogin(c ids.Cluster, keys []iscsi.Pair) (by client, err error) {
	cluster, _ := iscsi.Lookup(keys, keyCluster)
	if cluster != c.String() {
		return by, &Refusal{Status: iscsi.LoginForbidden, Why: "the login names another cluster"}
	}
	text, _ := iscsi.Lookup(keys, keyEpoch)
	by.epoch, err = strconv.ParseUint(text, 10, 64)
	if err != nil || by.epoch == 0 {
		return by, &Refusal{Status: iscsi.LoginMissingParameter, Why: "the login names no epoch"}
	}
	if text, ok := iscsi.Lookup(keys, keyServer); ok {
		id, err := ids.Parse(text)
		if err != nil || id.IsZero() {
			return by, &Refusal{Status: iscsi.LoginInitiatorError, Why: "the login names a server without an id"}
		}
		by.server = ids.Node(id)
	}
	return by, nil
}

// refuseEpoch returns the refusal of a login whose epoch is lower than the accepted one.
func refuseEpoch(accepted peer.Epoch) *Refusal {
	return &Refusal{Status: iscsi.LoginForbidden, Why: "a higher epoch was accepted",
		Keys: []iscsi.Pair{{Key: keyAccepted, Value: strconv.FormatUint(uint64(accepted), 10)}}}
}

// refusedEpoch returns a *peer.EpochError if a login was refused because of its epoch. Otherwise it returns err.
func refusedEpoch(err error, e peer.Epoch) error {
	var r *initiator.RefusedError
	if !errors.As(err, &r) {
		return err
	}
	text, ok := iscsi.Lookup(r.Keys, keyAccepted)
	if !ok {
		return err
	}
	accepted, perr := strconv.ParseUint(text, 10, 64)
	if perr != nil || peer.Epoch(accepted) <= e {
		return fmt.Errorf("%w, and the node sent %s=%.30q", err, keyAccepted, text)
	}
	return &peer.EpochError{Accepted: peer.Epoch(accepted)}
}
