package history

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// minFreeSpace is the free space on the state directory's disk below which the history is no longer written, so that
// the rest remains for the catalog.
const minFreeSpace = 256 << 20

var errNoSpace = fmt.Errorf("the disk has less than %d MiB free, which are left to the catalog", minFreeSpace>>20)

// store keeps the history on disk, with one file for each slot of each ring buffer. It overwrites files in place and
// never calls fsync, so it adds no flushes to the catalog's disk. A file that cannot be read counts as missing. A store
// is not safe for concurrent use.
type store struct {
	dir     string
	cluster ids.Cluster
	free    func(dir string) (uint64, error) // tells how many bytes of the disk are free
	index   index
	buffer  []byte // has the frame that was read last
}

// openStore opens the history in a state directory, and builds its index from the headers of all frame files.
func openStore(state string, cluster ids.Cluster, free func(string) (uint64, error)) *store {
	s := &store{dir: filepath.Join(state, "history"), cluster: cluster, free: free, index: newIndex()}
	for r := range ringCount {
		for place := range rings[r].places {
			f, _, err := parseHead(s.readFile(r, place, headLength+4))
			if err == nil && f.cluster == cluster && f.ring == r && r.slotOf(f.Step) == place {
				s.index[r][place] = f.entry
			}
		}
	}
	return s
}

func freeSpace(dir string) (uint64, error) {
	var st syscall.Statfs_t
	err := syscall.Statfs(dir, &st)
	return st.Bavail * uint64(st.Bsize), err
}

func (s *store) path(r ring, place int64) string {
	return filepath.Join(s.dir, fmt.Sprintf("%s.%d", rings[r].name, place))
}

// readFile returns the readable content of the file for one slot (the parameter place) of ring r. The parameter limit
// is the maximum number of bytes. The bytes are valid until the next call.
func (s *store) readFile(r ring, place, limit int64) []byte {
	f, err := os.Open(s.path(r, place))
	if err != nil {
		return nil
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil
	}
	length := int(min(info.Size(), limit))
	if cap(s.buffer) < length {
		s.buffer = make([]byte, length+length/8)
	}
	n, _ := io.ReadFull(f, s.buffer[:length])
	return s.buffer[:n]
}

// read returns a frame, whose records are valid until the next call. If its file is corrupt, the store forgets the
// frame, so that the frame is rebuilt from another node or from a finer ring.
func (s *store) read(r ring, step int64) (f frame, found bool) {
	if step < 0 || !s.index.has(r, step) {
		return frame{}, false
	}
	place := r.slotOf(step)
	f, err := parseFrame(s.readFile(r, place, headLength+4+maxRecords))
	if err != nil || f.cluster != s.cluster || f.ring != r || f.entry != s.index[r][place] {
		s.index[r][place] = entry{}
		return frame{}, false
	}
	return f, true
}

// storeIfBetter writes a frame, if it should replace the one in its slot (see index.wants).
func (s *store) storeIfBetter(f frame, now time.Time) error {
	if f.cluster != s.cluster || len(f.records) > maxRecords || !s.index.wants(f.ring, f.entry, now) {
		return nil
	}
	if free, err := s.free(filepath.Dir(s.dir)); err != nil {
		return fmt.Errorf("looking at the state directory: %w", err)
	} else if free < minFreeSpace {
		return errNoSpace
	}
	if err := os.Mkdir(s.dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	place := f.ring.slotOf(f.Step)
	file, err := os.OpenFile(s.path(f.ring, place), os.O_WRONLY|os.O_CREATE|syscall.O_NOFOLLOW, 0o600)
	if err != nil {
		return err
	}
	s.index[f.ring][place] = entry{}
	_, err = file.Write(f.bytes())
	if err = errors.Join(err, file.Close()); err == nil {
		s.index[f.ring][place] = f.entry
	}
	return err
}

// aggregate builds the frame for one time interval (step) of ring r, by combining the frames of the next finer ring
// that cover this interval. The parameter part is the function that reads those frames.
func (s *store) aggregate(r ring, step int64, part func(ring, int64) (frame, bool)) (f frame, found bool) {
	f, all := frame{cluster: s.cluster, ring: r, Step: step}, table{}
	for i := range r.parts() {
		if p, found := part(r-1, step*r.parts()+i); found {
			f.Weight, f.samples = f.Weight+p.Weight, f.samples+p.samples
			for k, x := range p.records.all() {
				all.add(k, x)
			}
		}
	}
	f.records = all.records()
	return f, f.Weight > 0
}

// rollUp builds the frames of the coarser rings for the time steps that have ended. It rebuilds a frame if the finer
// ring now has more complete data for it.
func (s *store) rollUp(now time.Time) error {
	for r := day; r < ringCount; r++ {
		for _, step := range s.index.stepsToRollUp(r, now) {
			f, _ := s.aggregate(r, step, s.read)
			if err := s.storeIfBetter(f, now); err != nil {
				return err
			}
		}
	}
	return nil
}

// readPartial returns the frame for one time interval (step) of ring r. The current interval has no stored frame yet,
// and the previous one may have none. For these two it aggregates a frame from the data that the finer rings have so
// far.
func (s *store) readPartial(r ring, step int64, now time.Time) (frame, bool) {
	present := r.stepAt(now)
	if step < present {
		if f, found := s.read(r, step); found {
			return f, true
		}
	}
	if r == hour || step < present-1 || step > present {
		return frame{}, false
	}
	return s.aggregate(r, step, func(r ring, step int64) (frame, bool) { return s.readPartial(r, step, now) })
}
