// Package ownfile replaces files atomically and durably: after a crash a file has either its old or its new content.
// Only the owner may read what it writes. It also opens the daemon's files in a way that is safe for root.
package ownfile

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
)

// Replace replaces a file in a directory that others may share. It follows no symbolic link in that directory, and
// neither changes nor deletes any other file.
func Replace(file string, b []byte) error {
	next, err := Prepare(file, b)
	if err != nil {
		return err
	}
	if err := os.Rename(next, file); err != nil {
		return errors.Join(err, os.Remove(next))
	}
	return SyncDir(filepath.Dir(file))
}

// Prepare writes the next content of a file durably, to a new temporary file in the same directory, and returns its
// path. The caller renames the temporary file over the real one, or removes it.
func Prepare(file string, b []byte) (next string, err error) {
	if info, err := os.Stat(file); err == nil && !info.Mode().IsRegular() {
		return "", fmt.Errorf("%s: this exists and is not a regular file: name another file", file)
	}
	f, err := os.CreateTemp(filepath.Dir(file), ".pmsapp-*")
	if err != nil {
		return "", err
	}
	if err = errors.Join(writeAndClose(f, b), SyncDir(filepath.Dir(file))); err != nil {
		return "", errors.Join(err, os.Remove(f.Name()))
	}
	return f.Name(), nil
}

// ReplaceInOwnDir replaces a file in a directory that only pmsApp uses, such as the state directory. The temporary file
// is always FILE.new, so the next call overwrites what a crash has left, and no old secrets pile up.
func ReplaceInOwnDir(file string, b []byte) error {
	f, err := CreateEmpty(file + ".new")
	if err == nil {
		err = writeAndClose(f, b)
	}
	if err == nil {
		err = Commit(file)
	}
	if err == nil {
		err = SyncDir(filepath.Dir(file))
	}
	if err != nil {
		return fmt.Errorf("writing %s: %w", file, err)
	}
	return nil
}

// writeAndClose writes b to f, flushes it to the disk, and closes f.
func writeAndClose(f *os.File, b []byte) error {
	_, err := f.Write(b)
	return errors.Join(err, f.Sync(), f.Close())
}

// SyncDir fsyncs a directory, which makes its entries durable.
func SyncDir(dir string) error {
	d, err := os.OpenFile(dir, os.O_RDONLY|syscall.O_DIRECTORY, 0)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
