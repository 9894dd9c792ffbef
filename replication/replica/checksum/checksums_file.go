package checksum

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// FileName is the name of the checksum file in the directory of a replica.
const FileName = "sums"

// Create creates a checksum file in which all checksums are unknown. When it returns, the file's content is durable,
// but its name is not.
func Create(d vfs.Disk, path string, spec peer.Spec) error {
	if err := d.Create(path, FileSize(spec.Size), false); err != nil {
		return err
	}
	f, err := d.Open(path, 1)
	if err != nil {
		return err
	}
	if err = f.WriteAt(encodeSumsHead(spec.Volume), 0); err == nil {
		err = f.Flush()
	}
	return errors.Join(err, f.Close())
}

// Open opens the checksum file. If the file cannot be used, it is recreated, with unknown checksums; the data does
// not depend on it. Open returns an error only if a newer version has written the file, or if this process lacks
// file descriptors or memory.
//
// If recreating the file fails, the replica works without checksums, and never clears a write-intent bit. The reason: a
// later process may find the old file usable again, and would trust its outdated checksums in every region without a
// write-intent bit.
func Open(d vfs.Disk, dir string, spec peer.Spec) (*Table, error) {
	path := filepath.Join(dir, FileName)
	f, err := openSumsFile(d, path, spec)
	if err == nil {
		return New(f, spec), nil
	}
	if errors.Is(err, vfs.ErrVersion) || vfs.IsResourceShortage(err) {
		return nil, err
	}
	tmp := path + ".new"
	err = d.RemoveAll(tmp)
	if err == nil {
		err = Create(d, tmp, spec)
	}
	if err == nil {
		err = d.Rename(tmp, path)
	}
	if err == nil {
		err = d.SyncDir(dir)
	}
	if err == nil {
		f, err = openSumsFile(d, path, spec)
	}
	if vfs.IsResourceShortage(err) {
		return nil, err
	}
	if err != nil {
		f = nil
	}

	s := New(f, spec)
	s.isRecreated = true

	return s, nil
}

func openSumsFile(d vfs.Disk, path string, spec peer.Spec) (vfs.File, error) {
	// The file is used through the page cache, which keeps the parts in use: a single checksum has 4 bytes, and direct
	// I/O would read and write a whole block for it.
	f, err := d.Open(path, 1)
	if err != nil {
		return nil, err
	}
	err = checkSumsFile(f, spec)
	if err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

func checkSumsFile(f vfs.File, spec peer.Spec) error {
	n, err := f.Size()
	if err != nil {
		return err
	}
	b, err := vfs.ReadBlock(f)
	if err != nil {
		return err
	}
	v, err := DecodeHead(b)
	switch {
	case err != nil:
		return err
	case n < FileSize(spec.Size) || v != spec.Volume:
		return fmt.Errorf("%w: sums of volume %s, %d bytes", vfs.ErrCorrupt, v, n)
	}
	return nil
}

// Close closes the file. It does not flush it.
func (s *Table) Close() {
	s.log.checkpoints.Wait()

	if s.File != nil {
		s.File.Close()
	}
}

// IsDisabled reports whether the file is not used, because it does not exist or a flush has failed.
func (s *Table) IsDisabled() bool { return s.disabled.Load() }
