package catalog

import (
	"fmt"
	"time"

	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// MaxImportSource is the longest name of an image that the catalog stores, in bytes.
const MaxImportSource = 255

var (
	// ErrImporting is returned for an attempt to use a volume whose import is not complete (invariant 40).
	ErrImporting = fault.New(fault.Conflict, "the import of the volume is not finished, so it cannot be used yet",
		"pmsapp volume list shows how far it has come; repeat an import that was interrupted")
	// ErrOtherWriter is returned to a client that is not the writer of an import.
	ErrOtherWriter = fault.New(fault.Conflict, "another command has taken the import over, or the volume was forced",
		"wait for that command, or repeat this one")
)

// ImportState is the part of a RestoreState that only imports have. An import is a restore whose data comes from a
// client, and not from a repository (docs/adr/imports.md).
type ImportState struct {
	Source string `json:"Source"` // the name of the image, for people
	// Writer identifies the only client that may write. It is zero until a client has opened the import.
	Writer   ids.ID    `json:"Writer,omitzero"`
	Checksum uint32    `json:"Checksum,omitempty"` // of the data before RestoreState.Offset (package sparse)
	Hash     uint64    `json:"Hash,omitempty"`     // of the same data; 0 if a checkpoint was made without one
	Active   time.Time `json:"Active,omitzero"`    // when the import last began, was opened, or made progress
}

type (
	// OpenImport gives an import a new writer, which continues at Offset. It is refused unless that is still the
	// offset of the last checkpoint.
	OpenImport struct {
		Volume ids.Volume `json:"Volume"`
		Writer ids.ID     `json:"Writer"`
		Offset int64      `json:"Offset"`
	}
	// CheckpointImport records that the bytes before Offset are durable, and were read back with this Checksum.
	CheckpointImport struct {
		Epoch    uint64     `json:"Epoch"`
		Volume   ids.Volume `json:"Volume"`
		Writer   ids.ID     `json:"Writer"`
		Offset   int64      `json:"Offset"`
		Checksum uint32     `json:"Checksum"`
		Hash     uint64     `json:"Hash,omitempty"`
	}
	// FinishImport makes an ordinary volume of one whose last checkpoint is at its end.
	FinishImport struct {
		Volume ids.Volume `json:"Volume"`
		Writer ids.ID     `json:"Writer"`
	}
)

// IsImport tells whether a volume is being imported from a disk image.
func (g *RestoreState) IsImport() bool { return g != nil && g.Import != nil }

// IsFromBackup tells whether a volume is being restored from a backup.
func (g *RestoreState) IsFromBackup() bool { return g != nil && g.Import == nil }

// CheckImportWriter returns an error unless the volume is being imported by this writer.
func (v *Volume) CheckImportWriter(writer ids.ID) error {
	if !v.Restoring.IsImport() {
		return v.errNoImport()
	}

	if writer.IsZero() || v.Restoring.Import.Writer != writer {
		return fmt.Errorf("%s: %w", v.Name, ErrOtherWriter)
	}

	return nil
}

func (v *Volume) errNoImport() error {
	if v.ID.IsZero() {
		return ErrNoVolume
	}

	return fault.Because(ErrNameTaken, "%s is not being imported, and no volume is overwritten", v.Name)
}

// beginImport checks and completes the RestoreState of a new volume that is to be imported.
func (v *Volume) beginImport(now time.Time) error {
	source := v.Restoring.Import.Source
	if v.Share || v.Source != nil || len(source) > MaxImportSource {
		return invalid("%s cannot be imported", v.Name)
	}

	v.Restoring = &RestoreState{Began: now, Import: &ImportState{Source: source, Active: now}}

	return nil
}

// restartRestore makes the restore or import of a volume begin again, and shuts the writer of an import out.
func (v *Volume) restartRestore() {
	v.changeRestoring(func(g *RestoreState) {
		g.Offset, g.Zeros = 0, 0
		if g.IsImport() {
			g.Import = &ImportState{Source: g.Import.Source, Active: g.Import.Active}
		}
	})
}

func (b OpenImport) apply(s *State, c Command) (Result, error) {
	v := s.Volumes[b.Volume]
	if !v.Restoring.IsImport() {
		return Result{}, v.errNoImport()
	}

	if v.Restoring.Offset != b.Offset {
		return Result{}, fmt.Errorf("%s: %w", v.Name, ErrOtherWriter)
	}

	opened := *v.Restoring.Import
	opened.Writer, opened.Active = b.Writer, c.Time
	v.changeRestoring(func(g *RestoreState) { g.Import = &opened })
	s.setVolume(v)

	return Result{}, nil
}

func (b CheckpointImport) apply(s *State, c Command) (Result, error) {
	if err := s.checkServed(b.Epoch, b.Volume); err != nil {
		return Result{}, err
	}

	v := s.Volumes[b.Volume]
	if err := v.CheckImportWriter(b.Writer); err != nil {
		return Result{}, err
	}

	if b.Offset > v.VisibleSize() {
		return Result{}, invalid("a checkpoint beyond the end of %s", v.Name)
	}

	if b.Offset <= v.Restoring.Offset { // a repeated or late call
		return Result{}, nil
	}

	advanced := *v.Restoring.Import
	advanced.Checksum, advanced.Hash, advanced.Active = b.Checksum, b.Hash, c.Time
	v.changeRestoring(func(g *RestoreState) { g.Offset, g.Import = b.Offset, &advanced })
	s.setVolume(v)

	return Result{}, nil
}

func (b FinishImport) apply(s *State, _ Command) (Result, error) {
	v := s.Volumes[b.Volume]
	if err := v.CheckImportWriter(b.Writer); err != nil {
		return Result{}, err
	}

	if v.Restoring.Offset != v.VisibleSize() {
		return Result{}, v.checkRestored()
	}

	v.Restoring = nil
	s.setVolume(v)

	return Result{}, nil
}
