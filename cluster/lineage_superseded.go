package cluster

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/lineage"
	"github.com/pmsapp/pmsapp/internal/ownfile"
)

// ErrSuperseded stops a node that has learned, while it ran, that a newer lineage has superseded its cluster. After a
// restart the node runs without serving.
var ErrSuperseded = errors.New("a newer cluster has superseded this node")

// Supersession is the content of the file "superseded" in the state directory.
type Supersession struct {
	Node     ids.Node       `json:"node"` // the identity that is superseded
	By       lineage.Origin `json:"by"`
	Diverged []string       `json:"diverged,omitempty"` // the volumes with writes that the successor lacks
}

func supersededPath(dir string) string { return filepath.Join(dir, "superseded") }

// loadSupersession reads the file "superseded", and returns nil if the given node is not superseded. An unreadable file
// counts as superseding the node. A file that names an earlier identity of this machine is removed, because it would
// wrongly stop the present identity if it became unreadable later.
func loadSupersession(dir string, node ids.Node) *Supersession {
	var s Supersession
	b, err := ownfile.ReadFile(supersededPath(dir))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil || json.Unmarshal(b, &s) != nil || s.By.IsZero():
		// The file is unreadable, so the successor cluster is unknown. This placeholder origin is older than every real
		// one, so the next lineage exchange with the successor replaces it.
		return &Supersession{Node: node, By: lineage.Origin{ID: ids.Lineage{1}}}
	case s.Node != node:
		_ = os.Remove(supersededPath(dir)) // the next start tries again
		return nil
	}
	return &s
}

// Superseded tells whether a newer lineage has superseded this node. Such a node must serve nothing.
func (c *Cluster) Superseded() (Supersession, bool) {
	if s := c.lineage.superseded.Load(); s != nil {
		return *s, true
	}
	return Supersession{}, false
}

func (c *Cluster) isSuperseded() bool { return c.lineage.superseded.Load() != nil }

func (c *Cluster) lineageStanding() lineage.Status {
	s, _ := c.Superseded()
	return lineage.Status{Origin: c.id.ancestry().Origin, SupersededBy: s.By, TrustsFormer: c.id.trustsFormer()}
}

// applySupersession records that this node is superseded, if the message of another machine shows that. If the node may
// be serving, it is stopped.
func (c *Cluster) applySupersession(r lineage.Relation, other lineageMessage) {
	c.lineage.recording.Lock()
	defer c.lineage.recording.Unlock()
	was, _ := c.Superseded()
	now := Supersession{Node: c.id.Node, By: c.lineageStanding().Merge(r, other.Status).SupersededBy,
		Diverged: was.Diverged}
	if other.Verdict != nil && other.Origin.ID == now.By.ID {
		now.Diverged = other.Verdict.Diverged
	}
	if now.By.IsZero() || now.By.ID == was.By.ID && slices.Equal(now.Diverged, was.Diverged) {
		return
	}
	c.lineage.superseded.Store(&now)
	c.log.Error("a newer cluster has superseded this node, so it serves nothing; pmsapp status shows what to do",
		"begun_on", now.By.Node, "at", now.By.Time, "diverged_volumes", len(now.Diverged))
	if was.By.IsZero() && c.lineage.isActive { // before the write, because the disk may hang
		c.cfg.Observer.Failed(ErrSuperseded)
	}
	b, err := json.Marshal(now)
	if err == nil {
		err = ownfile.ReplaceInOwnDir(supersededPath(c.cfg.Dir), append(b, '\n'))
	}
	if err != nil {
		c.log.Error("the file that says that this node is superseded could not be written", "err", err)
	}
}

// activate returns false if this node is superseded. Otherwise it may serve from now on, and has to exit if it is
// superseded later.
func (c *Cluster) activate() bool {
	c.lineage.recording.Lock()
	defer c.lineage.recording.Unlock()
	if c.lineage.isActive = !c.isSuperseded(); !c.lineage.isActive {
		last, _, err := c.replayWholeLog()
		if err != nil { // unlikely, as the log was just read; replicas can be reported without a catalog
			last = catalog.Empty()
		}
		c.lineage.parked.Store(last)
	}
	return c.lineage.isActive
}

// replaceLostCatalog gives a superseded node an empty catalog in the place of a lost one. Other nodes need a new
// identity after such a loss, because they have forgotten their votes. A superseded node keeps its identity, since it
// never votes again.
func (c *Cluster) replaceLostCatalog() (err error) {
	c.dropStore()
	if err := setCatalogAside(c.cfg.Dir); err != nil {
		return err
	}
	c.store, err = openStore(catalogPath(c.cfg.Dir))
	return err
}
