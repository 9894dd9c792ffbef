package transfer

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

var errCut = errors.New("the line is cut")

// interrupt runs a command that ends at its second checkpoint, whose data it has written. It returns the writer.
func (l *leader) interrupt(source image) (writer api.ImportWriter) {
	l.t.Helper()

	l.beforeCheckpoint = func(c api.ImportCheckpoint) error {
		if writer.Writer != "" {
			return errCut
		}

		writer = c.ImportWriter

		return nil
	}

	_, err := l.command(source).Run(l.t.Context())
	if !errors.Is(err, errCut) {
		l.t.Fatalf("got %v, want %v", err, errCut)
	}

	l.beforeCheckpoint = nil

	return writer
}

func (l *leader) checkpoint() int64 { return l.catalog().Volumes[l.id].Restoring.Offset }

func (l *leader) lose(off, length int64) {
	l.device.Submit(&block.Request{Op: block.Zero, Off: off, Len: length, Done: func(*block.Request) {}})
}

func TestImportSendsOnlyData(t *testing.T) {
	l, source := newLeader(t), newImage(t)

	job := l.command(source)
	l.complete(job)

	if job.Sent != source.dataBytes() {
		t.Errorf("%d bytes were sent, want %d", job.Sent, source.dataBytes())
	}
}

func TestRepeatedCommandSendsOnlyTheRest(t *testing.T) {
	l, source := newLeader(t), newImage(t)
	l.interrupt(source)

	want := source.dataBytes() - source[:l.checkpoint()].dataBytes()
	job := l.command(source)
	l.complete(job)

	if job.Sent != want || want == source.dataBytes() {
		t.Errorf("%d of %d bytes were sent, want %d", job.Sent, source.dataBytes(), want)
	}
}

func TestResumeRefusesImageThatDiffersBeforeCheckpoint(t *testing.T) {
	l, source := newLeader(t), newImage(t)
	l.interrupt(source)

	source[l.checkpoint()-1]++

	_, err := l.command(source).Run(t.Context())
	if !HasReason(err, api.ReasonChecksumMismatch) {
		t.Errorf("got %v, want a checksum mismatch", err)
	}
}

func TestResumeRefusesChangeOfBlockThatEndsWithItsCRC(t *testing.T) {
	l, source := newLeader(t), newImage(t)
	setSuperblock := func(mounts byte) {
		superblock := source[1024:2048]
		superblock[52] = mounts
		crc := crc32.Checksum(superblock[:1020], crc32.MakeTable(crc32.Castagnoli))
		binary.LittleEndian.PutUint32(superblock[1020:], crc)
	}

	setSuperblock(1)
	l.interrupt(source)
	setSuperblock(2)

	_, err := l.command(source).Run(t.Context())
	if !HasReason(err, api.ReasonChecksumMismatch) {
		t.Errorf("got %v, want a checksum mismatch", err)
	}
}

func TestResumeErasesWhatFollowsCheckpoint(t *testing.T) {
	l, source := newLeader(t), newImage(t)
	l.interrupt(source)

	clear(source[l.checkpoint():])
	l.complete(l.command(source))
}

func TestLostWritesAreSentAgain(t *testing.T) {
	l, source := newLeader(t), newImage(t)

	lost := map[int64]bool{}
	l.beforeCheckpoint = func(c api.ImportCheckpoint) error {
		if from := l.checkpoint(); !lost[from] {
			lost[from] = true
			l.lose(from, c.Offset-from)
		}

		return nil
	}

	l.complete(l.command(source))
}

func TestVolumeThatKeepsLosingWritesIsNeverFinished(t *testing.T) {
	l := newLeader(t)

	var writer api.ImportWriter
	l.beforeCheckpoint = func(c api.ImportCheckpoint) error {
		writer = c.ImportWriter
		l.lose(0, c.Offset)

		return nil
	}

	_, err := l.command(newImage(t)).Run(t.Context())
	if !HasReason(err, api.ReasonChecksumMismatch) {
		t.Errorf("got %v, want a checksum mismatch", err)
	}

	err = l.CompleteImport(t.Context(), "", "vm1", writer)
	if !errors.Is(err, catalog.ErrImporting) {
		t.Errorf("finishing: got %v, want %v", err, catalog.ErrImporting)
	}
}

func TestLateWritesAreRefused(t *testing.T) {
	l, source := newLeader(t), newImage(t)
	former := l.interrupt(source)

	wantRefused := func(when string, writer api.ImportWriter, off int64) {
		t.Helper()

		data := api.AppendImportPart(nil, off, bytes.Repeat([]byte{0xee}, 512))
		if l.WriteImport(t.Context(), "vm1", writer, data) == nil {
			t.Errorf("a write %s was accepted, want it refused", when)
		}
	}

	wantRefused("before the checkpoint", former, 0)
	wantRefused("beyond the end", former, diskSize)

	l.beforeCheckpoint = func(api.ImportCheckpoint) error {
		wantRefused("of the former command", former, diskSize-512)
		return nil
	}

	writer, err := l.command(source).Run(t.Context())
	if err != nil {
		t.Fatal(err)
	}

	wantRefused("after the last checkpoint", writer, diskSize-512)

	if err := l.CompleteImport(t.Context(), "", "vm1", writer); err != nil {
		t.Fatal(err)
	}

	wantRefused("after the import", writer, diskSize-512)
	l.wantContent(source)
}

func TestStoredZerosNeedNoSpace(t *testing.T) {
	l, source := newLeader(t), newImage(t)

	l.free = source.dataBytes() - 1
	_, err := l.command(source).Run(t.Context())
	if !HasReason(err, api.ReasonNoSpace) || l.device.Writes() > 0 {
		t.Errorf("got %v after %d writes, want a refusal for space before the first", err, l.device.Writes())
	}

	l.free++
	l.complete(l.command(source))
}

func TestImageOfZerosIsImported(t *testing.T) {
	l := newLeader(t)
	l.complete(l.command(make(image, 512)))
}

func TestFailoverAsksClientToRepeat(t *testing.T) {
	l := newLeader(t)
	writer := l.interrupt(newImage(t))
	l.device.Close()

	err := l.WriteImport(t.Context(), "vm1", writer, api.AppendImportPart(nil, l.checkpoint(), make([]byte, 512)))
	if !errors.Is(err, api.ErrNoLeader) {
		t.Errorf("got %v, want %v", err, api.ErrNoLeader)
	}
}
