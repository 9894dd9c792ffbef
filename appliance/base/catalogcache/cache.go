// Package catalogcache caches on disk the small part of the catalog that a node needs between its start and its first
// contact with a leader.
package catalogcache

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/ownfile"
)

// Cache keeps a part of the catalog for the time when the node has none. After a start the node's state may be empty
// until a leader tells it what is committed, and admins need the status most when there is no leader. The file "known"
// in the state directory has a line "pmsapp known 1 CRC", and then JSON. CRC is the CRC-32C of the JSON, in 8
// hexadecimal digits. The content only decides whose API calls are accepted, which names status shows, which
// certificate browsers get, and at which addresses the node listens and looks for the others.
type Cache struct {
	path string
	log  *slog.Logger

	mu       sync.Mutex // guards the fields below
	contents Contents
	file     []byte // the content of the file
}

// Contents is what the file contains.
type Contents struct {
	Cluster ids.Cluster `json:"Cluster"`
	Admin   []byte      `json:"Admin"` // the digest of the admin token
	Nodes   []Node      `json:"Nodes"`

	Listening catalog.Listening `json:"Listening,omitzero"`
	Upload    Upload            `json:"Upload,omitzero"`

	Virtual catalog.VirtualAddress `json:"Virtual,omitzero"`
	// IsBackupOverridden says that an admin's places for the catalog's copies replace those in the node's file.
	IsBackupOverridden bool `json:"BackupOverridden,omitempty"`
}

type Node struct {
	ID      ids.Node `json:"ID"`
	Name    string   `json:"Name"`
	Witness bool     `json:"Witness"`

	Address    string   `json:"Address,omitempty"` // for other nodes; empty if a release before 0.5.0 wrote the file
	Portal     string   `json:"Portal,omitempty"`
	PeerPortal string   `json:"PeerPortal,omitempty"`
	Links      []string `json:"Links,omitempty"`
}

const (
	FileName    = "known"
	fileHeader  = "pmsapp known 1 "
	maxFileSize = 64 << 10
)

// Open reads the file. If that fails, or it belongs to another cluster, it is ignored, and written again later.
func Open(dir string, of ids.Cluster, log *slog.Logger) *Cache {
	m := &Cache{path: filepath.Join(dir, FileName), log: log}
	if fi, err := os.Stat(m.path); err == nil && fi.Size() > maxFileSize {
		log.Error("the file with the cluster's nodes is corrupt; a leader will send the list again", "path", m.path)
		return m
	}
	b, err := ownfile.ReadFile(m.path)
	if errors.Is(err, os.ErrNotExist) {
		return m
	}
	if err != nil {
		log.Error("the file with the cluster's nodes cannot be read; a leader will send the list again", "err", err)
		return m
	}
	switch k, ok := parseFile(b); {
	case !ok:
		log.Error("the file with the cluster's nodes is corrupt; a leader will send the list again", "path", m.path)
	case k.Cluster == of:
		m.contents, m.file = k, b
	}
	return m
}

func parseFile(b []byte) (k Contents, ok bool) {
	head, body, found := bytes.Cut(b, []byte("\n"))
	if !found || string(head) != headerFor(body) || json.Unmarshal(body, &k) != nil {
		return Contents{}, false
	}
	return k, len(k.Admin) == sha256.Size && !k.Cluster.IsZero()
}

func headerFor(body []byte) string {
	return fmt.Sprintf("%s%08x", fileHeader, crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli)))
}

// Get returns what the file contains.
func (m *Cache) Get() Contents {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.contents
}

// save rewrites the file if the cached part of the catalog state s differs from the file's content.
func (m *Cache) save(s *catalog.State) error {
	if s.Cluster.IsZero() || len(s.Admin) != sha256.Size {
		return nil
	}
	k := Contents{Cluster: s.Cluster, Admin: s.Admin, Listening: s.Listening, Upload: m.Get().Upload.after(s),
		Virtual: s.Overrides.Virtual, IsBackupOverridden: s.Overrides.Backup != nil}
	for _, n := range s.NodesByName() {
		k.Nodes = append(k.Nodes, Node{n.ID, n.Name, n.Witness, n.Address, n.Portal, n.PeerPortal, n.Links})
	}
	body, err := json.Marshal(k)
	if err != nil {
		return fmt.Errorf("writing the file with the cluster's nodes: %w", err)
	}
	b := append([]byte(headerFor(body)+"\n"), body...)
	m.mu.Lock()
	defer m.mu.Unlock()
	if bytes.Equal(b, m.file) {
		return nil
	}
	if err := ownfile.ReplaceInOwnDir(m.path, b); err != nil {
		return err
	}
	m.contents, m.file = k, b
	return nil
}

// Loop updates the file from the newest state. It also deletes this node's copy of an admin token that was replaced.
func (m *Cache) Loop(state func() *catalog.State, removeStaleToken func(*catalog.State) error) base.Loop {
	var seen *catalog.State
	failed := false
	step := func(context.Context) error {
		st := state()
		if err := removeStaleToken(st); err != nil {
			m.log.Warn("this node's admin token has ended, and its file could not be deleted", "err", err)
		}
		err := m.save(st)
		if err != nil && !failed {
			m.log.Error("the list of nodes and the digest of the admin token could not be saved; after a restart "+
				"without a leader this node would not know them",
				"err", err)
		}
		seen, failed = st, err != nil
		return err
	}
	return base.Loop{Name: "remembered-nodes", Every: 250 * time.Millisecond, AtOnce: true, Step: step,
		While: func() bool { return failed || state() != seen }}
}

// Read returns the cached part of the catalog from a state directory, or the zero value if it cannot be read.
func Read(state string) Contents {
	id, _, err := cluster.PeekIdentity(state)
	if err != nil {
		return Contents{}
	}
	return Open(state, id, slog.New(slog.DiscardHandler)).Get()
}

// ReadNodes returns the names and portals of the nodes from the cache in a state directory, or nil if the cache cannot
// be read. It needs neither a leader nor a running node.
func ReadNodes(state string) (all []catalog.Node) {
	for _, n := range Read(state).Nodes {
		all = append(all, catalog.Node{Name: n.Name, Witness: n.Witness, Portal: n.Portal, PeerPortal: n.PeerPortal,
			Links: n.Links})
	}
	return all
}
