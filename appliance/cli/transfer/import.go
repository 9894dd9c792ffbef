// Package transfer copies a disk image into a new volume, or a snapshot into a new image, through the REST API.
// docs/adr/imports.md describes the protocol.
package transfer

import (
	"context"
	"errors"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/diskimage"
	"github.com/pmsapp/pmsapp/internal/sparse"
)

// Source is an open image, as diskimage.Image is.
type Source interface {
	Read(ctx context.Context, from, to int64, fn func(off int64, piece []byte) error) error
	CheckUnchanged() error
}

// Importer has the calls of api.Client that fill a volume.
type Importer interface {
	OpenImport(ctx context.Context, volume string, o api.OpenImport) (api.ImportWriter, error)
	WriteImport(ctx context.Context, volume string, w api.ImportWriter, data []byte) error
	CheckpointImport(ctx context.Context, volume string, c api.ImportCheckpoint) error
}

// Phase says what a transfer is doing.
type Phase string

// These are the phases.
const (
	Comparing Phase = "comparing" // reads the part of the image that an earlier command has transferred
	Measuring Phase = "measuring" // counts the data of the image, because its estimate does not fit
	Copying   Phase = "copying"
	Verifying Phase = "verifying"
)

// Progress is told how far a phase has come, from one goroutine at a time.
type Progress func(phase Phase, done, total int64)

// Import fills a volume whose import has begun.
type Import struct {
	Cluster  Importer
	Volume   api.Volume // with the field Importing
	Source   Source
	Estimate diskimage.Estimate
	Progress Progress

	// Sent is how many bytes of data Run has sent.
	Sent int64

	segmentData int64              // replaces checkpointData in tests
	verified    api.ImportPosition // the last checkpoint
	read        int64              // how many bytes of the image were read
}

// maxMismatches is how often the data after one checkpoint is sent, if the volume does not have it afterwards. A volume
// with the durability `memory` loses data when its nodes restart.
const maxMismatches = 3

// Run copies and verifies what the volume lacks. It returns the writer that may finish the import.
func (t *Import) Run(ctx context.Context) (api.ImportWriter, error) {
	if err := t.compareImportedPart(ctx); err != nil {
		return api.ImportWriter{}, err
	}

	writer, err := t.open(ctx)
	for mismatches := 1; err == nil; mismatches++ {
		before := t.verified
		if err = t.send(ctx, writer); err == nil {
			return writer, t.Source.CheckUnchanged()
		}

		if t.verified != before {
			mismatches = 1
		}

		if !HasReason(err, api.ReasonChecksumMismatch) || mismatches == maxMismatches {
			break
		}

		writer, err = t.Cluster.OpenImport(ctx, t.Volume.ID, api.OpenImport{ImportPosition: t.verified})
	}

	return api.ImportWriter{}, err
}

// compareImportedPart computes the hash and the checksum of what an earlier command has imported, from this image. The
// cluster compares the checksum when the import is opened. Times and sizes of files would not show that a block device
// has changed.
func (t *Import) compareImportedPart(ctx context.Context) error {
	imported := t.Volume.Importing
	sum, hash := sparse.Checksum(0), sparse.EmptyHash

	err := t.readSource(ctx, Comparing, 0, imported.Offset, func(off int64, piece []byte) error {
		sum, hash = sum.With(off, piece), hash.With(off, piece)
		return nil
	})
	if err != nil {
		return err
	}

	if imported.Hash != "" && imported.Hash != hash.String() {
		return imported.ErrOtherImage(t.Volume.Name)
	}

	t.verified = api.ImportPosition{Offset: imported.Offset, Checksum: uint32(sum)}

	return nil
}

// open becomes the writer of the import. If the pools lack space for the estimated data, it counts the data and tries
// again, because the image may store zeros.
func (t *Import) open(ctx context.Context) (api.ImportWriter, error) {
	request := api.OpenImport{ImportPosition: t.verified, DataBytes: max(t.Estimate.Data-t.read, 0)}

	writer, err := t.Cluster.OpenImport(ctx, t.Volume.ID, request)
	if !HasReason(err, api.ReasonNoSpace) {
		return writer, err
	}

	readBefore := t.read
	request.DataBytes = 0
	err = t.readSource(ctx, Measuring, t.verified.Offset, t.Volume.Size, func(off int64, piece []byte) error {
		for _, run := range sparse.Runs(off, piece) {
			request.DataBytes += int64(len(run))
		}

		return nil
	})
	if err != nil {
		return writer, err
	}

	t.read = readBefore

	return t.Cluster.OpenImport(ctx, t.Volume.ID, request)
}

// readSource reads a range of the image, and reports the progress. If the volume is longer than the image, the last
// piece is filled with zeros up to the volume's end.
func (t *Import) readSource(ctx context.Context, phase Phase, from, to int64, fn func(int64, []byte) error) error {
	if from == to {
		return nil
	}

	return t.Source.Read(ctx, from, to, func(off int64, piece []byte) error {
		if rest := len(piece) % sparse.Block; rest != 0 {
			length := min(int64(len(piece)-rest+sparse.Block), t.Volume.Size-off)
			piece = append(piece, make([]byte, length-int64(len(piece)))...)
		}

		t.read += int64(len(piece))
		t.Progress(phase, t.read, max(t.read, t.Estimate.Read))

		return fn(off, piece)
	})
}

// HasReason tells whether err is an error of the API with this reason.
func HasReason(err error, reason string) bool {
	refusal, isRefusal := errors.AsType[*api.Error](err)
	return isRefusal && refusal.Reason == reason
}
