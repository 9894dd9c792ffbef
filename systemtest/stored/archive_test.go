package stored

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/klauspost/compress/zstd"
)

const archiveSuffix = ".tar.zst"

// pack writes a directory to a new archive.
func pack(dir, archive string) error {
	var packed bytes.Buffer

	// The window is so large that a further replica of a volume takes almost no space.
	compressor, err := zstd.NewWriter(&packed, zstd.WithEncoderLevel(zstd.SpeedBestCompression),
		zstd.WithWindowSize(64*mib))
	if err != nil {
		return err
	}

	files := tar.NewWriter(compressor)
	if err := errors.Join(files.AddFS(os.DirFS(dir)), files.Close(), compressor.Close()); err != nil {
		return err
	}

	return os.WriteFile(archive, packed.Bytes(), 0o644)
}

// unpack writes the files of an archive into a directory. They belong to the present user.
func unpack(archive, dir string) error {
	packed, err := os.ReadFile(archive)
	if err != nil {
		return err
	}

	decompressor, err := zstd.NewReader(bytes.NewReader(packed), zstd.WithDecoderConcurrency(1))
	if err != nil {
		return err
	}
	defer decompressor.Close()

	files := tar.NewReader(decompressor)
	for {
		header, err := files.Next()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}

		path := filepath.Join(dir, header.Name)
		if header.Typeflag == tar.TypeDir {
			err = os.Mkdir(path, header.FileInfo().Mode().Perm())
		} else {
			err = writeSparse(path, header, files)
		}
		if err != nil {
			return err
		}
	}
}

// writeSparse writes a file with holes in place of its blocks of zeros.
func writeSparse(path string, header *tar.Header, from io.Reader) error {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, header.FileInfo().Mode().Perm())
	if err != nil {
		return err
	}
	defer file.Close()

	buffer, zeros := make([]byte, block), make([]byte, block)
	for at := int64(0); at < header.Size; at += block {
		data := buffer[:min(block, header.Size-at)]
		if _, err := io.ReadFull(from, data); err != nil {
			return err
		}

		if bytes.Equal(data, zeros[:len(data)]) {
			continue
		}
		if _, err := file.WriteAt(data, at); err != nil {
			return err
		}
	}

	return file.Truncate(header.Size)
}
