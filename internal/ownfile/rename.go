package ownfile

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// This file removes and renames files of the daemon. Root does so in the open directory, so a link that takes the
// directory's place at any moment leads it nowhere else.

// Remove removes a file, but no directory. It follows only the links on the way that OpenFile follows.
func Remove(path string) error {
	err := inParent(path, func(dir int) error { return syscall.Unlinkat(dir, filepath.Base(path)) })
	if err != nil {
		return &fs.PathError{Op: "remove", Path: path, Err: err}
	}

	return nil
}

// Commit renames the file PATH.new to PATH. It follows only the links on the way that OpenFile follows.
func Commit(path string) error {
	name := filepath.Base(path)

	err := inParent(path, func(dir int) error { return syscall.Renameat(dir, name+".new", dir, name) })
	if err != nil {
		return &os.LinkError{Op: "rename", Old: path + ".new", New: path, Err: err}
	}

	return nil
}

// inParent calls a function with the descriptor of a file's directory, and again if a signal has interrupted it.
func inParent(path string, do func(dir int) error) error {
	parent, err := openParent(path)
	if err != nil {
		return err
	}
	defer parent.Close()

	for {
		err := do(int(parent.Fd()))
		if err != syscall.EINTR {
			return err
		}
	}
}
