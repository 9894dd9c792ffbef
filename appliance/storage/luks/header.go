package luks

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/recoverykey"
	"github.com/pmsapp/pmsapp/replication/poolfs"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// This file reads the bytes of LUKS headers, and finds out whether a header belongs to the data on a disk.

// header is the location of a LUKS header.
type header struct {
	path    string // a block device, or the LUKS file of the state directory
	at      int64
	isState bool
	// isOnWholeDisk says that the pool has a whole disk, and path is the partition that we have made there.
	isOnWholeDisk bool
}

// headerImage has the bytes of a header, and of the first two sectors behind it.
type headerImage []byte

const (
	imageSize = headerSize + 1024
	// sampleAt is the offset of the second sector of the encrypted data. In pools and in ext4, that sector always
	// contains zeros. So its ciphertext never changes, and serves as a fingerprint of the volume key.
	sampleAt       = headerSize + 512
	uuidAt, uuidTo = 168, 208
)

// differsOnlyByZeros reports whether every byte of the header b is either zero or equal to the same byte of the intact
// header (the parameter whole). If so, overwriting b with the intact header destroys no data.
func (b headerImage) differsOnlyByZeros(whole headerImage) bool {
	for i, c := range b[:headerSize] {
		if c != 0 && c != whole[i] {
			return false
		}
	}
	return true
}

// readDirect reads a device with direct I/O, and does not disturb whoever uses it. A read past the end of a file is
// padded with zeros.
func readDirect(path string, off int64, n int) ([]byte, error) {
	flags := os.O_RDONLY
	if isBlockDevice(path) {
		flags |= unix.O_DIRECT
	}
	f, err := os.OpenFile(path, flags, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	const page = 4096
	skip := int(off % page)
	b := block.Get((skip + n + page - 1) / page * page)
	defer block.Put(b)
	clear(b)
	if _, err := f.ReadAt(b, off-int64(skip)); err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	return bytes.Clone(b[skip:][:n]), nil
}

func (h header) read() (headerImage, error) { return readDirect(h.path, h.at, imageSize) }

// resembles is a cheap test whether a header backup (the file copy) was taken from this disk: it compares one sector of
// ciphertext that the backup includes. It proves nothing about the backup's keys.
func (h header) resembles(copy string) bool {
	have, err := readDirect(h.path, h.at+sampleAt, imageSize-sampleAt)
	want, _ := readDirect(copy, sampleAt, imageSize-sampleAt)
	return err == nil && bytes.Equal(have, want) && !block.IsZero(have)
}

// testKeysOnImage writes the header image b to a file in the workspace, and returns the file's path. The error is
// ErrHeader if none of the keys opens that header.
func (m *Machine) testKeysOnImage(ctx context.Context, w workspace, b headerImage, keys []recoverykey.Key) (string,
	error) {
	file := w.at("header")
	if err := os.WriteFile(file, b, 0o600); err != nil {
		return "", err
	}
	return file, m.testKeys(ctx, keys, file)
}

// decryptsData reports whether the header image b belongs to the data behind h: one of the recovery keys must open b,
// and b's volume key must decrypt the data to a valid pool or state directory. The mapping is read-only, so the test is
// safe even on a disk that is not ours.
func (m *Machine) decryptsData(ctx context.Context, b headerImage, h header, keys []recoverykey.Key) (bool, error) {
	if err := dropCache(h.path); err != nil {
		return false, err
	}
	isOurs := false
	err := m.withWorkspace(ctx, m.path(runtimeDir), func(w workspace) error {
		file, err := m.testKeysOnImage(ctx, w, b, keys)
		if err != nil {
			return err
		}
		loop, release, err := m.attach(h)
		if err != nil {
			return err
		}
		defer release()
		err = m.luksOpen(ctx, keys, loop, w.mapping(), "--header", file, "--readonly")
		isOurs = err == nil && hasOurFiles(m.path(mapperPath(w.mapping())), h.isState)
		return err
	})
	if errors.Is(err, ErrHeader) {
		err = nil
	}
	return isOurs, err
}

// dropCache drops a device's page cache, because a loop device reads through that cache.
func dropCache(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// hasOurFiles reports whether a dm-crypt mapping contains a pool or, with isState, the ext4 file system of a state
// directory. With a wrong volume key, the mapping reads as random bytes.
func hasOurFiles(mapping string, isState bool) bool {
	if isState { // the superblock of ext4 has these fields: the first block, the size of a block, and the magic number
		b, err := readDirect(mapping, 1024, 58)
		return err == nil && string(b[20:28]) == "\x00\x00\x00\x00\x02\x00\x00\x00" && string(b[56:]) == "\x53\xef"
	}
	// InspectUnclaimed reads the pool's metadata log, and verifies its checksums. ErrOverwritten also shows that the
	// mapping contains a pool, because it is returned only if a sector of that log was found.
	_, err := replica.InspectUnclaimed(mapping)
	return err == nil || errors.Is(err, poolfs.ErrOverwritten)
}
