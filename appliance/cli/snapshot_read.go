package cli

import (
	"fmt"
	"io"
	"os"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// snapshotReadCmds are the subcommands of `pmsapp snapshot` that use the data of a snapshot.
type snapshotReadCmds struct {
	Export   snapshotExportCmd   `cmd:"" help:"Export a snapshot as a read-only LUN."`
	Unexport snapshotUnexportCmd `cmd:"" help:"End the export of a snapshot; the snapshot stays."`
	Read     snapshotReadCmd     `cmd:"" help:"Write a snapshot's bytes to standard output, for a backup."`
	Restore  snapshotRestoreCmd  `cmd:"" alias:"rollback" help:"Roll back a volume to a snapshot while no host uses it, or restore files of a share."`
	Diff     snapshotDiffCmd     `cmd:"" help:"Show, as JSON, which bytes differ from another snapshot, or from the volume now."`
}

type snapshotReadCmd struct {
	Volume   string  `arg:"" help:"The volume's name."`
	Snapshot string  `arg:"" help:"The snapshot's name."`
	Offset   uint64  `help:"Where to begin, in bytes: a multiple of 512." type:"bytes" placeholder:"BYTES"`
	Length   *uint64 `help:"How many bytes, a multiple of 512; by default all to the end." type:"bytes" placeholder:"BYTES"`
}

func (snapshotReadCmd) examples() []example {
	return []example{{line: "pmsapp snapshot read vm1 before-upgrade > vm1.img"}}
}

// Help implements kong.HelpProvider.
func (snapshotReadCmd) Help() string {
	return "The command can also read a share's rescued snapshot, which has only blocks and no list of files."
}

func (cmd snapshotReadCmd) Run(e *env) error {
	if widthOf(e.Out) > 0 {
		return fmt.Errorf("a terminal cannot show the bytes of a snapshot: pmsapp snapshot read %s > FILE",
			humanize.Arguments("", cmd.Volume, cmd.Snapshot))
	}
	return e.call(func(c *api.Client) error {
		from, length := int64(min(cmd.Offset, 1<<62)), int64(-1)
		if cmd.Length != nil {
			length = int64(min(*cmd.Length, 1<<62))
		}
		out := &sparseWriter{w: e.Out, at: from}
		out.detectFile()
		at, err := c.ReadSnapshot(e.ctx, cmd.Volume, cmd.Snapshot, from, length, out.put)
		if err == nil {
			err = out.end(at)
		}
		if err != nil && out.at > from {
			return fmt.Errorf("%w; %d bytes were written before that: to get the rest, add --offset %d", err,
				out.at-from, out.at)
		}
		return err
	})
}

// sparseWriter writes the parts of a snapshot that have data, in ascending order, and zeros between them. If the output
// is a regular file, it leaves holes instead of zeros, which take no space on the disk.
type sparseWriter struct {
	w    io.Writer
	at   int64    // the offset in the snapshot of the next byte to write
	file *os.File // the output, if it can have holes; otherwise nil
}

// detectFile sets s.file if the output is a regular file in which seeking leaves holes.
func (s *sparseWriter) detectFile() {
	f, ok := s.w.(*os.File)
	if !ok {
		return
	}
	st, err := f.Stat()
	flags, ferr := unix.FcntlInt(f.Fd(), unix.F_GETFL, 0)
	if err != nil || ferr != nil || !st.Mode().IsRegular() || flags&unix.O_APPEND != 0 {
		return
	}
	// Leave holes only when writing at or beyond the end of the file. Seeking over existing content would keep the old
	// data instead of zeros.
	if at, err := f.Seek(0, io.SeekCurrent); err == nil && at >= st.Size() {
		s.file = f
	}
}

// put writes the data at an offset in the snapshot, and zeros up to there.
func (s *sparseWriter) put(off int64, b []byte) error {
	if err := s.zeros(off); err != nil {
		return err
	}
	n, err := s.w.Write(b)
	s.at += int64(n)
	return err
}

// zeros writes zeros, or leaves a hole, up to an offset in the snapshot.
func (s *sparseWriter) zeros(to int64) error {
	if s.file != nil && to > s.at {
		_, err := s.file.Seek(to-s.at, io.SeekCurrent)
		if err == nil {
			s.at = to
		}
		return err
	}
	b := make([]byte, min(max(to-s.at, 0), 1<<20))
	for s.at < to {
		n, err := s.w.Write(b[:min(int64(len(b)), to-s.at)])
		if s.at += int64(n); err != nil {
			return err
		}
	}
	return nil
}

// end finishes the output with zeros up to the given offset in the snapshot. A trailing hole does not extend a file, so
// the length of a sparse file is set with Truncate.
func (s *sparseWriter) end(at int64) error {
	if err := s.zeros(at); err != nil || s.file == nil {
		return err
	}
	size, err := s.file.Seek(0, io.SeekCurrent)
	if err != nil {
		return err
	}
	return s.file.Truncate(size)
}
