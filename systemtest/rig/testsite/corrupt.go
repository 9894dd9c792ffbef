package testsite

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
)

// CorruptBlock changes the first byte of a block wherever a file in a directory first has it, as a decaying disk would.
func (s *Site) CorruptBlock(dir string, block []byte) {
	s.T.Helper()

	s.Must(filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}

		data, err := os.ReadFile(path)
		at := bytes.Index(data, block)
		if err != nil || at < 0 {
			return err
		}

		file, err := os.OpenFile(path, os.O_WRONLY|os.O_SYNC, 0)
		if err != nil {
			return err
		}
		defer file.Close()

		_, err = file.WriteAt([]byte{^block[0]}, int64(at))

		return err
	}))
}
