package main

import (
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/replica/stream"
	"github.com/pmsapp/pmsapp/replication/undo"
	"github.com/pmsapp/pmsapp/systemtest/rig/powerdisk"
)

// counts is the result of a replay.
type counts struct {
	flushes int // of the database; those without a write before them do not count
	delayed int // the flushes that follow a write which had to save old bytes
	chunks  int // how many chunks were saved
}

// replay begins a snapshot point, and saves old bytes for each write as a replica does.
func replay(steps []powerdisk.Step, saveAhead bool) (c counts, err error) {
	logs, err := undo.Open(discardDir{}, undo.Options{Live: zeros{}})
	if err != nil {
		return c, err
	}
	defer logs.Close()
	if err := logs.Begin(ids.New()); err != nil {
		return c, err
	}

	var streams stream.Detector
	streams.Reset(undo.Chunk)

	written, delayed := 0, 0 // each is 1 if that has happened since the last flush
	for _, s := range steps {
		if s.Op == powerdisk.Flush {
			c.flushes, c.delayed = c.flushes+written, c.delayed+delayed
			written, delayed = 0, 0
			continue
		}
		if written = 1; !logs.IsSaved(s.Off, s.Len) {
			delayed = 1
		}
		if err := logs.Save(undo.Range{Off: s.Off, Len: s.Len}); err != nil {
			return c, err
		}

		if saveAhead {
			streams.Note(s.Off, s.Len, true)
			streams.EndBatch()
		}
		for _, w := range streams.TakeDue(nil) {
			if err := logs.SaveAhead(undo.Range{Off: w.Off, Len: min(w.End(), diskSize) - w.Off}); err != nil {
				return c, err
			}
		}
	}
	for off := int64(0); off < diskSize; off += undo.Chunk {
		if logs.IsSaved(off, undo.Chunk) {
			c.chunks++
		}
	}
	return c, nil
}

// zeros is an empty volume. Which chunks are saved does not depend on their content.
type zeros struct{}

func (zeros) ReadAt(b []byte, _ int64) error { clear(b); return nil }
func (zeros) Size() int64                    { return diskSize }

// discardDir is a directory, and each file in it, for logs that nobody reads.
type discardDir struct{ zeros }

func (discardDir) List() ([]string, error)        { return nil, nil }
func (discardDir) Create(string, int64) error     { return nil }
func (discardDir) Extend(string, int64) error     { return nil }
func (discardDir) Open(string) (undo.File, error) { return discardDir{}, nil }
func (discardDir) Remove(string) error            { return nil }
func (discardDir) Sync() error                    { return nil }
func (discardDir) WriteAt([]byte, int64) error    { return nil }
func (discardDir) Zero(int64, int64) error        { return nil }
func (discardDir) Flush() error                   { return nil }
func (discardDir) Size() (int64, error)           { return 0, nil }
func (discardDir) Close() error                   { return nil }
