package diskprobe

import (
	"cmp"
	"fmt"
	"slices"
)

// Source is a file that is to be imported, with what is known about it.
type Source struct {
	File
	Dir        string // the folder, as paths in advice are to begin; empty: they are relative
	Neighbours []File // the other files of the folder, and those in its SnapshotsFolder
	// Link is the symbolic link by which the admin has named the file, relative to the folder, or "". Snapshots may
	// refer to the file by that name.
	Link string
	// IsFolderHidden says that there may be neighbours which nobody has looked for, as in a browser.
	IsFolderHidden bool
	IsDevice       bool
	DeviceSector   int // the logical sector size of a block device

	Format Format // what the admin has named; empty: the content tells
	Force  bool   // the admin overrides all objections
}

// Kind is a kind of objection.
type Kind string

// These are the kinds.
const (
	NewerSnapshot Kind = "newer-snapshot"
	NotADisk      Kind = "not-a-disk"
	PartOfDisk    Kind = "part-of-disk"
	Encrypted     Kind = "encrypted"
	WrongSize     Kind = "wrong-size"
	WrongParent   Kind = "wrong-parent"
	HiddenFolder  Kind = "hidden-folder"
)

// Objection is a sign that a source is not the guest's present disk.
type Objection struct {
	Kind   Kind   `json:"kind"`
	Fact   string `json:"fact"`
	Advice string `json:"advice"`
	// OverriddenBy is the flag by which the admin has overridden it. Without one, the source is refused.
	OverriddenBy string `json:"overridden_by,omitempty"`

	// onlyAsRaw says that the file cannot be decoded, so that it can only be copied as it is.
	onlyAsRaw bool
}

// Layer is an image in a chain of snapshots.
type Layer struct {
	File   string `json:"file"`
	Format Format `json:"format"`
	Size   int64  `json:"size"` // of its disk, as its header says
	// Reference is the path by which the child names this file, if that leads elsewhere on this machine.
	Reference string `json:"reference,omitempty"`
}

// Inspection says what a source is. Size and Layout are zero until the disk in the image was read.
type Inspection struct {
	Format Format  `json:"format,omitempty"`
	Chain  []Layer `json:"chain"` // the source, its parent, and so on
	Size   int64   `json:"size"`  // of the disk, in bytes
	Layout
	Objections []Objection `json:"objections,omitempty"`
	// Unreadable lists the files beside the source that could not be read. One of them might be a snapshot.
	Unreadable []string `json:"unreadable,omitempty"`

	source        Source
	withSnapshots []string // the layers that contain snapshots
	statedSector  int      // by the device or the image; 0: by neither
}

// Inspect applies all rules that need no decoder. For a raw image that completes the inspection, and for other formats
// the caller goes on with ReadDisk. The error says why the format is unclear. A Refusal explains more, if there is one.
func Inspect(s Source) (*Inspection, error) {
	format, err := ChooseFormat(s.File, s.Format, s.IsDevice)

	in := &Inspection{Format: format, Chain: []Layer{{File: s.Name, Format: format}}, source: s}
	f := newFolder(s, cmp.Or(format, formatByContent(s.File)))
	in.statedSector, in.Chain[0].Size = f.source.Sector, f.source.Header.Size

	disks := []*member{f.source}
	for _, owner := range f.source.owners {
		if owner.isWhollyIn(f.source) {
			disks = append(disks, owner)
			in.statedSector = cmp.Or(in.statedSector, owner.Sector)
		}
	}

	if format == Raw {
		in.statedSector = cmp.Or(in.statedSector, s.DeviceSector)
		in.ReadDisk(s.File)
	}

	in.noteSnapshots(s.Name, f.source.Header)
	in.examine(f, disks)

	return in, err
}

// AddParent adds the next image of the chain, which the caller has opened.
func (in *Inspection) AddParent(parent Layer, h Header) {
	in.Chain = append(in.Chain, parent)
	in.noteSnapshots(parent.File, h)
	in.objectIfEncrypted(parent.File, h)
}

func (in *Inspection) noteSnapshots(name string, h Header) {
	if h.Snapshots > 0 {
		in.withSnapshots = append(in.withSnapshots, name)
	}
}

// ReadDisk completes the inspection with the disk that an image contains.
func (in *Inspection) ReadDisk(disk File) {
	in.Size, in.Layout = disk.Size, ReadLayout(disk, in.statedSector)
}

// examine raises the objections. The parameter disks has the source, and the images that describe the same disk.
func (in *Inspection) examine(f *folder, disks []*member) {
	source := f.source

	if piece, isPiece := f.objectToPiece(); isPiece {
		in.Object(piece)
		return
	}

	if len(disks) == 1 && (len(source.owners) > 0 || source.looksLikePart()) {
		advice := "name its descriptor, the small .vmdk file beside it"
		if len(source.owners) > 0 {
			advice = f.adviseToImport(newestOf(source.owners))
		}

		in.Object(Objection{Kind: PartOfDisk, Fact: fmt.Sprintf("%q is only a part of a disk", source.Name),
			Advice: advice, onlyAsRaw: true})

		return
	}

	older := f.objectToOlderState(disks)

	other, isNoDisk := whatElse(source.File, source.format, in.Layout)
	if isNoDisk {
		in.objectToOtherFile(f, other, older)
		return
	}

	found := formatByContent(source.File)
	if in.Format == Raw && found != Raw {
		in.Object(Objection{Kind: NotADisk, Fact: fmt.Sprintf("%q looks like a %s image", source.Name, found),
			Advice: "import it with --format " + string(found), onlyAsRaw: true})
	}

	in.Object(older...)
	in.examineEncryption(f, disks)

	for _, owner := range disks[1:] {
		if in.Format == Raw && owner.Header.Size > source.File.Size {
			in.ObjectToSize(source.Name, source.File.Size, owner.Header.Size)
		}
	}

	if in.source.IsFolderHidden && isFlatExtent(source.Name) {
		in.Object(Objection{Kind: HiddenFolder, Advice: "choose the other files of its folder, too",
			Fact: fmt.Sprintf("%q belongs to a disk of VMware, and only the files beside it tell whether that has "+
				"snapshots or is encrypted", source.Name)})
	}
}

// objectToOtherFile objects to a file that is no disk in a format that can be imported.
func (in *Inspection) objectToOtherFile(f *folder, other foreignFormat, older []Objection) {
	o := Objection{Kind: NotADisk, Fact: fmt.Sprintf("%q is %s", f.source.Name, other.what),
		Advice: WithFile(other.advice, f.path(f.source)), onlyAsRaw: true}

	switch {
	case other.advice == "":
		o.Advice = f.adviseToImport(f.presentDisks())
	case other.advice == convertWithQEMU && len(older) > 0: // Converting this file would lose the newer data.
		o.Fact, o.Advice = o.Fact+", and lacks the guest's newer data", older[0].Advice
	case f.source.MergeAdvice != "":
		o.Advice = WithFile(f.source.MergeAdvice, f.path(f.source))
	}

	in.Object(o)
}

func (in *Inspection) examineEncryption(f *folder, disks []*member) {
	for _, disk := range disks {
		in.objectIfEncrypted(disk.Name, disk.Header)
	}

	if in.Format == Raw && isLUKSOfQEMU(f.source.File) {
		in.Object(Objection{Kind: Encrypted, Fact: fmt.Sprintf("%q is encrypted by QEMU", f.source.Name),
			Advice: decryptWithQEMU, onlyAsRaw: true})
	}
}

const decryptWithQEMU = "decrypt it first, with qemu-img convert and its option --object secret"

// objectIfEncrypted objects to an image that only its hypervisor can decrypt.
func (in *Inspection) objectIfEncrypted(name string, h Header) {
	switch {
	case h.IsEncrypted && h.VMDK != nil:
		in.Object(Objection{Kind: Encrypted, Fact: fmt.Sprintf("%q is encrypted by VMware", name),
			Advice: "decrypt the guest there first, or let the hypervisor move its disk"})
	case h.IsEncrypted:
		in.Object(Objection{Kind: Encrypted, Fact: fmt.Sprintf("%q is encrypted by QEMU", name),
			Advice: decryptWithQEMU, onlyAsRaw: true})
	}
}

// ObjectToSize objects to a file that gives another number of bytes than its descriptor declares.
func (in *Inspection) ObjectToSize(name string, got, declared int64) {
	in.Object(Objection{Kind: WrongSize, Advice: "copy all files of the disk again, or clone it with the tools of " +
		"its hypervisor", Fact: fmt.Sprintf("%q gives %d bytes, but its descriptor says %d", name, got, declared)})
}

// Object adds objections, and notes which of them the admin has overridden.
func (in *Inspection) Object(all ...Objection) {
	for _, o := range all {
		named := in.source.Format

		switch {
		case o.onlyAsRaw && named == Raw:
			o.OverriddenBy = "--format " + string(named)
		case in.source.Force:
			o.OverriddenBy = "--force"
		}

		in.Objections = append(in.Objections, o)
	}
}

// Standing returns the objections that the admin has not overridden. If there are any, the source is refused.
func (in *Inspection) Standing() []Objection {
	return slices.DeleteFunc(slices.Clone(in.Objections), func(o Objection) bool { return o.OverriddenBy != "" })
}
