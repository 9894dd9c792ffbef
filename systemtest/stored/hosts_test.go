package stored

import (
	"context"
	"errors"
	"log/slog"
	"path"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

func (s *site) exportVolume(volume string) {
	s.t.Helper()
	s.run("lun export %s --initiator %s", volume, testsite.HostIQN)
}

func (s *site) exportShare(share string) {
	s.t.Helper()

	// Releases before 0.7.0 allow the high ports of the test's client unasked, and lack the flag.
	s.run("share export %s --client 127.0.0.0/8 --squash none%s", share, s.flagIfKnown("share export", "--insecure"))
}

// flagIfKnown returns a flag with a space before it, or nothing if the site's program lacks it.
func (s *site) flagIfKnown(command, flag string) string {
	if !strings.Contains(string(s.run("%s --help", command)), flag) {
		return ""
	}

	return " " + flag
}

// withDisk logs a host in to a volume. The disk repeats commands that a failover interrupts, so any error counts.
func (s *site) withDisk(volume string, use func(context.Context, *initiator.Disk) error) {
	s.t.Helper()

	var disk *initiator.Disk
	s.retry("a login to "+volume, func(ctx context.Context) (err error) {
		disk, err = initiator.OpenDisk(ctx, initiator.DiskConfig{Portals: []string{s.address(virtualHost, iscsiPort)},
			Initiator: testsite.HostIQN, Target: targets.TargetName(volume), LUN: targets.DefaultLUN,
			Log: slog.New(slog.DiscardHandler)})
		return err
	})
	defer disk.Close()

	ctx, cancel := context.WithTimeout(s.t.Context(), timeout)
	defer cancel()

	if err := use(ctx, disk); err != nil {
		s.t.Fatalf("volume %s: %v", volume, err)
	}
}

// write writes to a volume, and flushes it.
func (s *site) write(volume string, writes ...write) {
	s.t.Helper()

	s.withDisk(volume, func(ctx context.Context, disk *initiator.Disk) (err error) {
		for _, w := range writes {
			if w.Label == "" {
				err = disk.Zero(ctx, w.Offset, w.Length)
			} else {
				err = disk.WriteAt(ctx, w.bytes(), w.Offset)
			}
			if err != nil {
				return err
			}

			s.Volumes[volume] = s.Volumes[volume].with(w)
		}

		return disk.Flush(ctx)
	})
}

func (s *site) expectVolume(volume string, want content) {
	s.t.Helper()

	s.withDisk(volume, func(ctx context.Context, disk *initiator.Disk) error {
		got := make([]byte, disk.Geometry().Size)
		if err := disk.ReadAt(ctx, got, 0); err != nil {
			return err
		}

		return want.check(got)
	})
}

// withDirectory mounts a share, and looks up the directory with this path, which begins with the share's name. The
// client repeats calls that a failover interrupts, so any error of use counts.
func (s *site) withDirectory(dir string, use func(context.Context, *nfsclient.Client, nfs3.Handle) error) {
	s.t.Helper()

	client := nfsclient.New(nfsclient.Dial(s.address(virtualHost, nfsPort)))
	defer client.Close()

	var handle nfs3.Handle
	names := strings.Split(dir, "/")
	s.retry("a mount of "+dir, func(ctx context.Context) (err error) {
		handle, _, err = client.Mount(ctx, "/"+names[0])
		for i := 1; i < len(names) && err == nil; i++ {
			var found nfsclient.Found
			found, err = client.Lookup(ctx, handle, names[i])
			handle = found.File
		}

		return err
	})

	ctx, cancel := context.WithTimeout(s.t.Context(), timeout)
	defer cancel()

	if err := use(ctx, client, handle); err != nil {
		s.t.Fatalf("directory %s: %v", dir, err)
	}
}

// copyFiles fills an empty share.
func (s *site) copyFiles(share string, files tree) {
	s.t.Helper()

	s.withDirectory(share, func(ctx context.Context, client *nfsclient.Client, top nfs3.Handle) error {
		return client.Copy(ctx, files.fs(), top, nil)
	})

	s.Shares[share] = files
}

// writeFile writes to a file of a share, which it creates if need be.
func (s *site) writeFile(share, file string, w write) {
	s.t.Helper()

	s.withDirectory(path.Join(share, path.Dir(file)),
		func(ctx context.Context, client *nfsclient.Client, dir nfs3.Handle) error {
			where := nfs3.DirOp{Dir: dir, Name: path.Base(file)}
			found, err := client.Create(ctx, nfs3.CreateArgs{Where: where, How: nfs3.Unchecked})
			if err != nil {
				return err
			}

			written, err := client.Write(ctx, found.File, uint64(w.Offset), w.bytes(), nfs3.FileSync)
			if err == nil && int64(written.Count) != w.Length {
				return errors.New("expected the whole write to be taken, but it was short")
			}

			return err
		})

	s.Shares[share][file] = s.Shares[share][file].with(w)
}

func (s *site) expectFiles(dir string, want tree) {
	s.t.Helper()

	s.withDirectory(dir, func(ctx context.Context, client *nfsclient.Client, handle nfs3.Handle) error {
		return client.Compare(ctx, want.fs(), handle)
	})
}

// snapshot takes a snapshot of a volume or a share.
func (s *site) snapshot(volume, name string) frozen {
	s.t.Helper()

	s.run("snapshot create %s --name %s", volume, name)
	taken := s.freeze(volume, name)
	s.Snapshots = append(s.Snapshots, taken)

	return taken
}
