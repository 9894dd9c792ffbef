// Package ownfile writes files into folders that others may share. It follows no link that is there, and neither
// changes nor deletes any file but the one that it is asked to write. Only the owner may read what it writes.
package ownfile

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// Replace writes a file durably. After a crash the file is there whole, or as it was before.
func Replace(file string, b []byte) error {
	next, err := Prepare(file, b)
	if err != nil {
		return err
	}
	if err := os.Rename(next, file); err != nil {
		return errors.Join(err, os.Remove(next))
	}
	return syncDir(file)
}

// Prepare writes the next content of a file durably, and returns where. That is beside the file, under a name that was
// free. The caller renames it to file, or removes it.
func Prepare(file string, b []byte) (next string, err error) {
	if info, err := os.Stat(file); err == nil && !info.Mode().IsRegular() {
		return "", fmt.Errorf("%s: this exists and is not a regular file: name another file", file)
	}
	f, err := os.CreateTemp(filepath.Dir(file), ".pmsapp-*")
	if err != nil {
		return "", err
	}
	_, err = f.Write(b)
	if err = errors.Join(err, f.Sync(), f.Close(), syncDir(file)); err != nil {
		return "", errors.Join(err, os.Remove(f.Name()))
	}
	return f.Name(), nil
}

// syncDir makes the names in the folder of a file durable.
func syncDir(file string) error {
	d, err := os.Open(filepath.Dir(file))
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
