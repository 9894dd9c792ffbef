package cluster

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"math/big"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/ownfile"
)

// identity is this machine's identity in the cluster, with its secret keys. It is stored in the file "identity" in the
// state directory, with mode 0600. The file has a line "pmsapp identity 1 CRC", where CRC is the CRC-32C of the rest
// in hexadecimal, and then JSON.
type identity struct {
	Cluster ids.Cluster `json:"Cluster"`
	Node    ids.Node    `json:"Node"`
	Name    string      `json:"Name"`
	Witness bool        `json:"Witness"`
	CA      []byte      `json:"CA"`     // the CA's certificate, DER
	CAKey   []byte      `json:"CAKey"`  // the CA's private key, PKCS 8
	Cert    []byte      `json:"Cert"`   // this node's certificate, DER
	Key     []byte      `json:"Key"`    // this node's private key, PKCS 8
	Secret  []byte      `json:"Secret"` // a secret that all nodes of the cluster share, 32 bytes
	// Next has the keys that replace the five fields above as soon as every node has them. It is nil unless the keys
	// are being changed.
	Next *nextKeys `json:"Next,omitempty"`
	// First has the cluster's first keys. It is nil until the keys are changed for the first time.
	First *firstKeys `json:"First,omitempty"`
	// Peers has the addresses of the other nodes. They are needed when the catalog is lost.
	Peers []string `json:"Peers"`
	// Former is the previous identity of this machine, which it gave up when its catalog was lost or reverted
	// (invariant 9); zero if none.
	Former ids.Node `json:"Former"`
	// Fresh is true until the first catalog is written under this identity. While it is true, an empty catalog is
	// normal, and no sign of data loss.
	Fresh bool `json:"Fresh"`
	// Ancestry describes the cluster's former lineages. It is nil in the cluster's first lineage.
	Ancestry *ancestry `json:"ancestry,omitempty"`

	lock sync.RWMutex // guards all keys and Ancestry while the node runs; a writer also holds Cluster.mu

	// impostor tells whether a peer has the id of a node but not that node's key. It is nil until the catalog, which
	// stores the public keys, is open.
	impostor func(peer) bool
	// connect is Config.Dial. It is nil while the node does not run.
	connect dialFunc
	// stranger is called with each address at which a machine has answered with the certificate of an unknown CA. It is
	// nil unless the node runs.
	stranger func(addr string)
}

// onlyNode is appended to errors about a lost catalog or identity. It advises the admin for the case that no other node
// has the catalog.
const onlyNode = "If there is no other node: `pmsapp catalog backup --offline` saves its catalog, and `pmsapp init " +
	"--restore` " +
	"begins with that"

const identityHead = "pmsapp identity 1 "

func identityPath(dir string) string { return filepath.Join(dir, "identity") }
func catalogPath(dir string) string  { return filepath.Join(dir, "catalog.db") }
func journalPath(dir string) string  { return filepath.Join(dir, "journal") }

// loadIdentity reads the identity. It returns ErrNoCluster if the directory has none, and ErrCorrupt if it is corrupt.
func loadIdentity(dir string) (*identity, error) {
	b, err := ownfile.ReadFile(identityPath(dir))
	if errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("%s: %w: run pmsapp init here, or pmsapp join with a token of the cluster", dir,
			ErrNoCluster)
	}
	if err != nil {
		return nil, fmt.Errorf("reading the identity: %w", err)
	}
	if string(b) == LockedIdentity {
		return nil, fmt.Errorf("%s: %w: start the other nodes, or run pmsapp unlock", dir, ErrLocked)
	}
	id, ok := parseIdentity(b)
	if !ok {
		return nil, fmt.Errorf("%s: %w: restore it from a backup; without one put the directory aside, delete "+
			"nothing, and join "+
			"with a new token and --reinstalled: the pools keep their replicas. %s", identityPath(dir), ErrCorrupt,
			onlyNode)
	}
	return id, nil
}

func parseIdentity(b []byte) (*identity, bool) {
	head, body, ok := bytes.Cut(b, []byte("\n"))
	want := fmt.Sprintf("%s%08x", identityHead, crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli)))
	var id identity
	if !ok || string(head) != want || json.Unmarshal(body, &id) != nil || id.Node.IsZero() || len(id.Secret) != 32 {
		return nil, false
	}
	return &id, true
}

// save writes the identity durably to its file in the state directory dir, replacing the old file.
func (id *identity) save(dir string) error {
	body, err := json.MarshalIndent(id, "", " ")
	if err != nil {
		return fmt.Errorf("encoding the identity: %w", err)
	}
	head := fmt.Sprintf("%s%08x\n", identityHead, crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli)))
	return ownfile.ReplaceInOwnDir(identityPath(dir), append([]byte(head), body...))
}

// certificateValidity returns the period of validity of all certificates. Both dates are far away, so that a wrong
// clock cannot stop a cluster.
func certificateValidity() (from, to time.Time) {
	return time.Date(1970, 1, 1, 0, 0, 0, 0, time.UTC), time.Date(2120, 1, 1, 0, 0, 0, 0, time.UTC)
}

func randomSerial() *big.Int {
	var b [16]byte
	rand.Read(b[:])
	b[0] &= 0x7f
	return new(big.Int).SetBytes(b[:])
}

func newKey() (*ecdsa.PrivateKey, []byte, error) {
	k, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, fmt.Errorf("making a key: %w", err)
	}
	der, err := x509.MarshalPKCS8PrivateKey(k)
	if err != nil {
		return nil, nil, fmt.Errorf("encoding a key: %w", err)
	}
	return k, der, nil
}

func parseKey(der []byte) (*ecdsa.PrivateKey, error) {
	k, err := x509.ParsePKCS8PrivateKey(der)
	if err != nil {
		return nil, fmt.Errorf("a key: %w: %w", ErrCorrupt, err)
	}
	ec, ok := k.(*ecdsa.PrivateKey)
	if !ok {
		return nil, fmt.Errorf("a key of type %T: %w", k, ErrCorrupt)
	}
	return ec, nil
}

// makeCA makes the first CA of the cluster.
func (id *identity) makeCA() (err error) {
	id.CA, id.CAKey, err = newCA("pmsApp cluster " + id.Cluster.String())
	return err
}

// sign makes a certificate for a node with this public key (PKIX, DER).
func (id *identity) sign(node ids.Node, public []byte) ([]byte, error) {
	return id.presentKeys().sign(node, public)
}

// certificate returns the certificate that this node presents, together with that of the CA.
func (id *identity) certificate() (tls.Certificate, error) { return id.presentKeys().certificate() }
