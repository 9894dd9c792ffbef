package agedsite

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strconv"
	"strings"

	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
	"github.com/pmsapp/pmsapp/replication/initiator"
)

// HostIQN is the iSCSI name of the site's host.
const HostIQN = "iqn.2026-01.test.pmsapp:host"

// transferSize is the length of the longest read or write, in bytes.
const transferSize = MiB

// Write writes new data to whole blocks of a LUN. After an error the checker allows the old or the new data.
func (s *Site) Write(volume string, offset, length int64) error {
	return s.withLUN(volume, func(ctx context.Context, lun *initiator.Disk) error {
		c := change{volume: volume, at: Address{Offset: offset}, length: length}

		return s.model.apply(c, func(data []byte) error { return lun.WriteAt(ctx, data, offset) })
	})
}

// Discard unmaps whole blocks of a LUN. After an error the checker allows the old data or zeros.
func (s *Site) Discard(volume string, offset, length int64) error {
	return s.withLUN(volume, func(ctx context.Context, lun *initiator.Disk) error {
		c := change{volume: volume, at: Address{Offset: offset}, length: length, isDiscard: true}

		return s.model.apply(c, func([]byte) error { return lun.Zero(ctx, offset, length) })
	})
}

// WriteFile writes new data to whole blocks of a file in the root of a share. It creates the file if necessary.
func (s *Site) WriteFile(share, name string, offset, length int64) error {
	return s.withShare(share, func(ctx context.Context, nfs *nfsclient.Client, root nfs3.Handle) error {
		file, err := nfs.Create(ctx, nfs3.CreateArgs{Where: nfs3.DirOp{Dir: root, Name: name}})

		for at, end := offset, offset+length; at < end && err == nil; at += transferSize {
			c := change{volume: share, at: Address{name, at}, length: min(transferSize, end-at)}
			err = s.model.apply(c, func(data []byte) error {
				written, err := nfs.Write(ctx, file.File, uint64(at), data, nfs3.FileSync)
				if err == nil && int(written.Count) != len(data) {
					return io.ErrShortWrite
				}

				return err
			})
		}

		return err
	})
}

// settleFile ends the seconds after an overwrite in which a forced quorum would make a file uncertain. Any SETATTR does
// that.
func (s *Site) settleFile(share, name string) error {
	return s.withShare(share, func(ctx context.Context, nfs *nfsclient.Client, root nfs3.Handle) error {
		file, err := nfs.Lookup(ctx, root, name)
		if err != nil {
			return err
		}

		_, err = nfs.Setattr(ctx, file.File, nfs3.SetAttr{Atime: nfs3.SetTime{How: nfs3.ToServerTime}}, nil)

		return err
	})
}

// RemoveFile removes a file from the root of a share.
func (s *Site) RemoveFile(share, name string) error {
	return s.withShare(share, func(ctx context.Context, nfs *nfsclient.Client, root nfs3.Handle) error {
		_, err := nfs.Remove(ctx, root, name)
		if err == nil {
			s.model.forgetBlocks(share, func(at Address) bool { return at.File == name })
		}

		return err
	})
}

func (s *Site) logIn(volume string) (*initiator.Disk, error) {
	ctx, cancel := context.WithTimeout(s.Ctx, Timeout)
	defer cancel()

	target := s.targets[volume]
	lun, err := initiator.OpenDisk(ctx, initiator.DiskConfig{Portals: []string{s.Cluster.Virtual}, Initiator: HostIQN,
		Target: target.Target, LUN: int(target.Number), Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		return nil, fmt.Errorf("logging in to %s: %w", volume, err)
	}

	return lun, nil
}

func (s *Site) withLUN(volume string, use func(context.Context, *initiator.Disk) error) error {
	lun, err := s.logIn(volume)
	if err != nil {
		return err
	}
	defer lun.Close()

	ctx, cancel := context.WithTimeout(s.Ctx, Timeout)
	defer cancel()

	return use(ctx, lun)
}

// nfsAddress returns the virtual address with the port for shares.
func (s *Site) nfsAddress() string {
	host, _, _ := strings.Cut(s.Cluster.Virtual, ":")

	return net.JoinHostPort(host, strconv.Itoa(int(s.Cluster.NFS)))
}

func (s *Site) withShare(share string, use func(context.Context, *nfsclient.Client, nfs3.Handle) error) error {
	nfs := nfsclient.New(nfsclient.Dial(s.nfsAddress()))
	defer nfs.Close()

	ctx, cancel := context.WithTimeout(s.Ctx, Timeout)
	defer cancel()

	root, _, err := nfs.Mount(ctx, "/"+share)
	if err != nil {
		return fmt.Errorf("mounting %s: %w", share, err)
	}

	return use(ctx, nfs, root)
}
