package poolmeta

import (
	"cmp"
	"errors"
	"maps"
	"os"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica"
)

const (
	// refreshInterval is how often the time of a copy is renewed although nothing has changed.
	refreshInterval = time.Minute
	// compactionSlack is how many bytes a file may grow beyond twice its first size before it is rewritten.
	compactionSlack = 768 << 10
)

// Writer keeps the copy in one pool up to date. It is not safe for concurrent use.
type Writer struct {
	dir   *replica.MetadataDir
	node  string
	state func() *catalog.State

	saved  Names  // what the log says; its maps are nil until the log was read
	index  uint64 // of the last catalog state that was saved completely
	log    logEnd
	images map[ids.Volume]*treeImage
}

// logEnd says where the log continues. At its limit, the log is rewritten.
type logEnd struct {
	off, limit int64
	frame      uint32
	hasFailed  bool
}

// NewWriter returns the Writer for a pool of the named node. The function state returns the node's catalog.
func NewWriter(dir *replica.MetadataDir, node string, state func() *catalog.State) *Writer {
	return &Writer{dir: dir, node: node, state: state, images: map[ids.Volume]*treeImage{}}
}

// Save writes what has changed. The callback catchUp reports whether the node's catalog now has all that was committed
// before the callback began.
func (w *Writer) Save(now time.Time, catchUp func() bool) error {
	s := w.state()
	replicas := w.dir.Replicas()
	watches, hasZeroed := w.watchShares(s, replicas)
	if s.Index == w.index && !hasZeroed && !w.isOld(now) {
		return nil
	}

	isCurrent := catchUp()
	if err := w.load(); err != nil {
		return err
	}

	// After a start, the catalog may be older than the copy.
	s = w.state()
	isNewer := len(w.saved.Volumes) == 0 || (s.Lineage == w.saved.Lineage && s.Index > w.saved.Index)
	if !isCurrent && !isNewer {
		return nil
	}

	if err := w.repairLog(); err != nil {
		return err
	}

	return w.saveState(s, now, watches, isCurrent)
}

// repairLog rewrites a log whose last write has failed. Until then it is not known to which trees the log refers, so
// none can be removed, and new ones would pile up.
func (w *Writer) repairLog() error {
	if !w.log.hasFailed {
		return nil
	}

	return w.saveNames(w.saved)
}

// saveState saves the trees, then the names, and then drops the zeroed ranges that the trees make needless.
func (w *Writer) saveState(s *catalog.State, now time.Time, watches zeroedWatches, isCurrent bool) error {
	next := w.namesIn(s, now)
	upToDate, treeErr := w.saveTrees(s, next)

	isSame := maps.Equal(next.Volumes, w.saved.Volumes) && maps.Equal(next.Snapshots, w.saved.Snapshots)
	isRenewed := isCurrent && w.isOld(now)
	if !isSame || (isRenewed && len(next.Volumes) > 0) {
		if err := w.saveNames(next); err != nil {
			return errors.Join(treeErr, err)
		}
	} else if isRenewed {
		w.saved.Time = now // an empty pool needs no copy
	}

	err := errors.Join(treeErr, w.removeObsolete())
	for _, id := range upToDate {
		if watch, ok := watches[id]; ok && isCurrent {
			tree := next.Volumes[id].Tree
			err = errors.Join(err, watch.DropEarlier(tree.Lineage, tree.Index))
		}
	}

	if err == nil {
		w.index = s.Index
	}

	return err
}

func (w *Writer) isOld(now time.Time) bool { return now.Sub(w.saved.Time).Abs() >= refreshInterval }

type zeroedWatches map[ids.Volume]replica.ZeroedWatch

// watchShares begins a watch on each share's replica. The result hasZeroed says that there are ranges to drop.
func (w *Writer) watchShares(s *catalog.State, replicas []peer.Spec) (watches zeroedWatches, hasZeroed bool) {
	watches = zeroedWatches{}
	for _, r := range replicas {
		v, _ := lookUp(s, r.Volume)
		if !v.Share || !w.matchesTree(s, v, stateOf(v, r)) {
			continue
		}

		if watch, err := w.dir.WatchZeroed(r.Volume); err == nil { // otherwise the replica has just gone
			watches[r.Volume] = watch
			hasZeroed = hasZeroed || !watch.IsEmpty
		}
	}

	return watches, hasZeroed
}

// load reads what an earlier process has saved.
func (w *Writer) load() error {
	if w.saved.Volumes != nil {
		return nil
	}

	var err error
	w.saved, err = readNamesIn(w.dir)

	return err
}

// readNamesIn reads the names of an open pool. They are empty if it has none.
func readNamesIn(dir *replica.MetadataDir) (names Names, _ error) {
	err := dir.Read(NamesFile, func(f *replica.MetadataFile) (err error) {
		names, err = ReadNames(f, f.Size)
		return err
	})
	if errors.Is(err, os.ErrNotExist) {
		return newNames(), nil
	}

	return names, err
}

// namesIn returns the records of the pool's replicas, with the trees that are saved. What the catalog has forgotten
// stays as long as the replica may have it, because a restored catalog may know less than the pool.
func (w *Writer) namesIn(s *catalog.State, now time.Time) Names {
	next := newNames()
	next.Header = Header{Cluster: s.ClusterName, Node: w.node, Time: now, Lineage: s.Lineage, Index: s.Index}

	for _, r := range w.dir.Replicas() {
		record := updatedVolume(w.saved.Volumes[r.Volume], s, r)
		if record.Name == "" {
			continue
		}
		next.Volumes[r.Volume] = record

		for _, x := range s.Snapshots[r.Volume] {
			next.Snapshots[x.ID] = Snapshot{Volume: r.Volume, Name: x.Name, Time: x.Time, Padding: x.Padding,
				IsDeleted: x.Hidden, Files: cmp.Or(x.Files, w.saved.Snapshots[x.ID].Files)}
		}
	}

	for id, x := range w.saved.Snapshots {
		if _, isListed := next.Snapshots[id]; !isListed && w.dir.HasPoint(x.Volume, id) {
			x.IsDeleted = x.IsDeleted || next.Volumes[x.Volume].State != Former
			next.Snapshots[id] = x
		}
	}

	return next
}

// saveNames appends the changes to the log, or replaces a log that is too long or has failed.
func (w *Writer) saveNames(next Names) error {
	const newFile = NamesFile + ".new"

	end, file, old := w.log, NamesFile, w.saved
	w.log = logEnd{hasFailed: true}

	if end.off >= end.limit {
		end, file, old = logEnd{}, newFile, Names{}
		if err := w.dir.RemoveFunc(func(name string) bool { return name == newFile }); err != nil {
			return err
		}
	}

	frames := framesBetween(old, next)
	b, err := encodeFrames(frames, end.frame)
	if err != nil {
		return err
	}
	if err := w.dir.Write(file, b, end.off); err != nil {
		return err
	}

	if file == newFile {
		if err := w.dir.Rename(newFile, NamesFile); err != nil {
			return err
		}
		end.limit = 2*int64(len(b)) + compactionSlack
	}

	end.off += int64(len(b))
	end.frame += uint32(len(frames))
	w.log, w.saved = end, next

	return nil
}

// removeObsolete removes the files to which the log does not refer.
func (w *Writer) removeObsolete() error {
	needed := map[string]bool{NamesFile: true}
	for id, v := range w.saved.Volumes {
		needed[v.Tree.FileName()] = true
		needed[v.FormerTree.FileName()] = true
		needed[replica.ZeroedRangesFile(id)] = true
	}

	return w.dir.RemoveFunc(func(name string) bool { return !needed[name] })
}
