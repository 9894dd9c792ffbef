package diskprobe

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/internal/humanize"
)

// ancestors returns a member, its parent, and so on. Parents may form a loop.
func (m *member) ancestors() (all []*member) {
	seen := map[*member]bool{}
	for ; m != nil && !seen[m]; m = m.parent {
		seen[m] = true
		all = append(all, m)
	}

	return all
}

// descendants returns some members, their children, and so on.
func descendants(roots ...*member) (all []*member) {
	seen := map[*member]bool{}
	for queue := slices.Clone(roots); len(queue) > 0; queue = queue[1:] {
		if m := queue[0]; !seen[m] {
			seen[m] = true
			all, queue = append(all, m), append(queue, m.children...)
		}
	}

	return all
}

// newest returns those of some members that a guest may be using: the ones without children. If a guest's
// configuration names some of these, the others are branches that it has left.
func newest(candidates []*member) []*member {
	leaves := slices.DeleteFunc(slices.Clone(candidates), func(m *member) bool { return len(m.children) > 0 })

	inUse := slices.DeleteFunc(slices.Clone(leaves), func(m *member) bool { return m.namedBy == "" })
	if len(inUse) > 0 {
		return inUse
	}

	return leaves
}

// relativesInUse returns the members with the same base as m that a guest's configuration names.
func (m *member) relativesInUse() []*member {
	older := m.ancestors()
	leaves := newest(descendants(older[len(older)-1]))

	return slices.DeleteFunc(leaves, func(leaf *member) bool { return leaf.namedBy == "" })
}

// newestOf returns the present state of the disk that some members describe.
func newestOf(descriptors []*member) []*member {
	inUse := descriptors[0].relativesInUse()
	if len(inUse) > 0 {
		return inUse
	}

	return newest(descendants(descriptors...))
}

// snapshotName has the name of the disk in the name that VMware or Hyper-V gives a snapshot.
var snapshotName = regexp.MustCompile(`(?is)^(.*)(-\d{6}(-delta|-sesparse)?\.vmdk|_[0-9a-f-]{36}\.avhdx?)$`)

// snapshotsByName returns the files that are named like snapshots of the source. That also finds a snapshot that cannot
// be read, or whose chain lacks a file.
func (f *folder) snapshotsByName() (found []*member) {
	disk := strings.TrimSuffix(f.source.Name, path.Ext(f.source.Name))
	if isFlatExtent(f.source.Name) {
		disk = disk[:len(disk)-len("-flat")]
	}

	// If the source is a snapshot itself, another one with a known parent may be a branch that the guest has left.
	own := snapshotName.FindStringSubmatch(f.source.Name)
	isSnapshot := own != nil && len(f.source.owners) == 0 && f.source.namedBy == ""

	older := f.source.ancestors()
	for _, m := range f.members {
		match := snapshotName.FindStringSubmatch(m.Name)

		isAfterGap := isSnapshot && match != nil && m.parent == nil && m.Parent.Written != ""
		if isAfterGap && strings.EqualFold(match[1], own[1]) && !slices.Contains(older, m) {
			found = append(found, m)
		}

		if match != nil && strings.EqualFold(match[1], disk) && len(m.owners) == 0 && !slices.Contains(older, m) {
			found = append(found, m)
		}
	}

	return found
}

// objectToOlderState objects if the guest's newer data is in another file. The parameter disks has the source, and the
// images that describe the same disk.
func (f *folder) objectToOlderState(disks []*member) []Objection {
	snapshots := f.snapshotsByName()
	for _, disk := range disks {
		snapshots = append(snapshots, disk.children...)
	}

	newer := newest(descendants(snapshots...))
	if len(newer) > 0 {
		return []Objection{{Kind: NewerSnapshot, Advice: f.adviseToImport(newer),
			Fact: fmt.Sprintf("%q has the snapshot %q, so it lacks the guest's newer data", f.source.Name,
				newer[0].Name)}}
	}

	inUse := f.source.relativesInUse()
	if len(inUse) == 0 || slices.Contains(inUse, f.source) {
		return nil
	}

	return []Objection{{Kind: NewerSnapshot, Advice: f.adviseToImport(inUse),
		Fact: fmt.Sprintf("%q is an older state, because %q says that the guest uses %q", f.source.Name,
			inUse[0].namedBy, inUse[0].Name)}}
}

// presentDisks returns the files that a user may have meant instead of the source.
func (f *folder) presentDisks() []*member {
	return newest(slices.DeleteFunc(slices.Clone(f.members[1:]), func(m *member) bool {
		other, isForeign := foreignFormatOf(m.File)
		isImage := m.format != Raw || other.advice == convertWithQEMU
		isRaw := !isForeign && (hasNameOfRawImage(m.Name) || FormatByName(m.Name) == VHD) &&
			!strings.EqualFold(path.Ext(m.Name), ".iso")

		return !isImage && !isRaw || len(m.owners) > 0 || m.looksLikePart() || companionByName(m.Name) != ""
	}))
}

// adviseToImport says how to import one of some files.
func (f *folder) adviseToImport(disks []*member) string {
	const most = 5

	if len(disks) == 0 {
		return "import the guest's disk instead"
	}

	if len(disks) == 1 && disks[0].MergeAdvice != "" {
		return fmt.Sprintf("the guest's present disk is %q; %s", disks[0].Name,
			WithFile(disks[0].MergeAdvice, f.path(disks[0])))
	}

	var paths []string
	for _, m := range disks[:min(len(disks), most)] {
		paths = append(paths, humanize.Word(f.path(m)))
	}

	if len(disks) == 1 && disks[0].Parent.Written != "" && FormatByName(disks[0].Name) == "" {
		return "import " + paths[0] + " instead, with --format " + string(disks[0].format)
	}

	if len(disks) == 1 {
		return "import " + paths[0] + " instead"
	}

	if len(disks) > most {
		paths = append(paths, "another one")
	}

	return "import the disk that the guest uses instead: " + humanize.Listed(paths, "or")
}

// WithFile puts the path of a file into the command of an advice.
func WithFile(advice, path string) string {
	return strings.Replace(advice, "FILE", humanize.Word(path), 1)
}
