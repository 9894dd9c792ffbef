package diskprobe

import (
	"path"
	"regexp"
	"strings"
)

// SnapshotsFolder is the folder within a guest's folder in which VirtualBox keeps snapshots.
const SnapshotsFolder = "Snapshots"

// member is a file of a folder, with its relations to the others.
type member struct {
	File
	Header
	format Format

	parent   *member
	children []*member
	owners   []*member // the images that keep their data in this file
	// namedBy is the configuration of a guest that uses this file as a disk, or "".
	namedBy string
}

// folder has the source of an import, and the files beside it.
type folder struct {
	dir     string // begins the paths in commands
	source  *member
	members []*member // the source comes first
	names   Names
	byName  map[string]*member
}

// newFolder reads the headers of all files, and links them.
func newFolder(s Source, format Format) *folder {
	source := &member{File: s.File, Header: readAnyHeader(s.File, format), format: format}
	f := &folder{dir: s.Dir, source: source, members: []*member{source}, byName: map[string]*member{s.Name: source}}
	names := []string{s.Name}

	if s.Link != "" {
		f.byName[s.Link] = source
	}

	for _, file := range s.Neighbours {
		if f.byName[file.Name] != nil {
			continue
		}

		m := &member{File: file, format: formatByHead(file)}
		m.Header = readAnyHeader(file, m.format)
		f.members, f.byName[file.Name], names = append(f.members, m), m, append(names, file.Name)
	}

	if s.Link != "" { // It comes last, so that it does not hide a file of the same name.
		names = append(names, s.Link)
	}

	f.names = NewNames(names)
	f.linkParents()

	for _, m := range f.members {
		f.linkParts(m)
		f.readConfiguration(m)
	}

	return f
}

// find returns the file that a member refers to, or nil.
func (f *folder) find(from *member, r Reference) *member {
	found := f.byName[f.names.Find(r)]
	if found == from { // It means a file of the same name in another folder.
		return nil
	}

	return found
}

func (f *folder) linkParents() {
	byID := map[string]*member{}
	for _, m := range f.members {
		if m.ID != "" && byID[m.ID] == nil { // Copies have the same id, and the source comes first.
			byID[m.ID] = m
		}
	}

	for _, m := range f.members {
		m.parent = f.find(m, m.Parent)
		if m.parent == nil && byID[m.ParentID] != m {
			m.parent = byID[m.ParentID]
		}

		if m.parent != nil {
			m.parent.children = append(m.parent.children, m)
		}
	}
}

func (f *folder) linkParts(owner *member) {
	parts := []Reference{owner.QCOW2.DataFile}
	if owner.VMDK != nil && !owner.VMDK.IsEmbedded {
		for _, x := range owner.VMDK.Extents {
			parts = append(parts, x.File)
		}
	}

	for _, r := range parts {
		part := f.find(owner, r)
		if part != nil {
			part.owners = append(part.owners, owner)
		}
	}
}

// vmxDiskKey matches the keys under which the configuration of a guest of VMware names its disks.
var vmxDiskKey = regexp.MustCompile(`^(scsi|sata|ide|nvme)\d+:\d+\.filename$`)

// readConfiguration marks the disks that a .vmx file names.
func (f *folder) readConfiguration(m *member) {
	const maxConfiguration = 64 << 10

	if !strings.EqualFold(path.Ext(m.Name), ".vmx") {
		return
	}

	settings, _ := readSettings(decodeText(m.read(0, maxConfiguration)))
	for key, value := range settings {
		disk := f.find(m, newReference(value, settings[".encoding"]).ignoringCase())
		if disk != nil && disk.format == VMDK && vmxDiskKey.MatchString(key) {
			disk.namedBy = m.Name
		}
	}
}

// isWhollyIn tells whether the one file in which an image keeps its data is the whole disk by itself.
func (m *member) isWhollyIn(part *member) bool {
	if m.Parent.Written != "" || m.ParentID != "" {
		return false
	}

	if m.VMDK == nil {
		return m.QCOW2.isDataFileRaw
	}

	first := m.VMDK.Extents[0]

	return len(m.VMDK.Extents) == 1 && (first.IsFlat() && first.Offset == 0 || part.VMDK != nil)
}

// partName matches the names of the extents of a VMDK that are never a whole disk.
var partName = regexp.MustCompile(`(?i)-([fs]\d{3}|delta|sesparse)\.vmdk$`)

// looksLikePart tells whether a file is a part of a VMDK, even if its descriptor is not there.
func (m *member) looksLikePart() bool {
	if m.format == VMDK {
		return m.VMDK == nil
	}

	return m.format == Raw && (partName.MatchString(m.Name) || hasAt(m.firstSector(), 0, vmdkSESparseMagic))
}

// path returns the path of a member for a command.
func (f *folder) path(m *member) string { return path.Join(f.dir, m.Name) }
