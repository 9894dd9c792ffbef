package diskimage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/internal/diskprobe"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// addParent adds the parent of a layer to the chain, and checks that it matches its child.
func (c *chain) addParent(child layer) error {
	f, isMoved, err := c.openReference(child.file, "parent", child.header.Parent)
	if err != nil {
		return err
	}

	named := child.header.ParentFormat

	format, err := diskprobe.ChooseFormat(f.probe(), named, f.isDevice)
	if err != nil {
		return badImage("the parent of %s does not match it: %v", child.file, err)
	}

	other := diskprobe.ForeignFormatByContent(f.probe())
	if other != "" && format == diskprobe.Raw && (named == "" || isMoved) {
		return badImage("%s has the parent %s, which is %s", child.file, f, other)
	}

	err = c.addLayer(f, format, named == "")
	if err != nil {
		return err
	}

	parent := c.lastLayer()
	shown := diskprobe.Layer{File: f.probe().Name, Format: format, Size: parent.header.Size}
	if isMoved {
		shown.Reference = child.header.Parent.Decoded
		c.compareMovedParent(child, parent)
	}

	c.inspection.AddParent(shown, parent.header)

	if child.header.VMDK != nil && child.header.VMDK.ParentCID != parent.header.VMDK.CID {
		return badImage("%s does not match its child %s, because it is another disk or was written after the snapshot "+
			"(its CID is %08x, not %08x): copy the right parent", f, child.file, parent.header.VMDK.CID,
			child.header.VMDK.ParentCID)
	}

	return nil
}

// compareMovedParent objects to a parent that was found by its name, and is evidently another disk. A qcow2 image
// records nothing about its parent but the format.
func (c *chain) compareMovedParent(child, parent layer) {
	found, _ := diskprobe.ChooseFormat(parent.file.probe(), "", false) // If it is unclear, it is not raw either.
	isNotRaw := parent.format == diskprobe.Raw && found != diskprobe.Raw
	if !isNotRaw && parent.header.Size <= child.header.Size {
		return
	}

	c.inspection.Object(diskprobe.Objection{Kind: diskprobe.WrongParent, Advice: "copy the right parent",
		Fact: fmt.Sprintf("%q does not match its child %q, because it is larger or has another format",
			parent.file.probe().Name, child.file.probe().Name)})
}

// openReference opens a file that the image `from` names as its parent, extent or data file, which is the role. If the
// path leads to no file that may be read, it was written on another machine, and the file of that name beside the image
// stands in for it. Then isMoved is true.
func (c *chain) openReference(from *file, role string, r diskprobe.Reference) (f *file, isMoved bool, err error) {
	path := r.Written
	if !filepath.IsAbs(path) { // not by filepath.Join, which would resolve ".." before symbolic links
		path = filepath.Dir(from.path) + "/" + path
	}

	resolved, err := resolve(path)
	if err == nil && c.mayRead(resolved) {
		f, err = c.open(resolved)
		return f, false, err
	}

	if err != nil && r.IsURL() {
		return nil, false, badImage("%s has its %s at %q, which is a URL: merge the image into one file where it was "+
			"made", from, role, r.Written)
	}

	beside := c.findBeside(from, r)

	switch {
	case beside != "" && err == nil && !c.mayStandIn(beside, resolved):
		return nil, false, badImage("%s has its %s at %q, and the file of that name beside it has another size: add "+
			"--allow %s for the first, or --allow %s for the second", from, role, resolved, humanize.Word(resolved),
			humanize.Word(beside))
	case beside != "":
		f, err = c.open(beside)
		return f, true, err
	case errors.Is(err, fs.ErrNotExist):
		return nil, false, badImage("%s needs its %s %q, which is missing: copy all files of the disk into one folder",
			from, role, r.Decoded)
	case err != nil:
		return nil, false, badImage("%s needs its %s %q: %v", from, role, r.Decoded, errors.Unwrap(err))
	}

	return nil, false, badImage("%s has its %s at %q, which is no ordinary file beside it; if that belongs to the "+
		"disk, add --allow %s", from, role, resolved, humanize.Word(resolved))
}

// mayRead tells whether a file is a regular one beside the first image, or the admin has named it. Images often lie in
// a home directory, so hidden files and subdirectories do not count.
func (c *chain) mayRead(resolved string) bool {
	isBeside := filepath.Dir(resolved) == c.home && !strings.HasPrefix(filepath.Base(resolved), ".")
	return c.isAllowed(resolved) || isBeside && isRegular(resolved)
}

func (c *chain) isAllowed(resolved string) bool {
	return slices.ContainsFunc(c.allowed, func(allowed string) bool {
		relative, err := filepath.Rel(allowed, resolved)
		return err == nil && filepath.IsLocal(relative)
	})
}

// mayStandIn tells whether a file beside the image may take the place of another one that exists, too. It may unless it
// is evidently no copy of that one.
func (c *chain) mayStandIn(beside, original string) bool {
	copied, copyErr := os.Stat(beside)
	named, namedErr := os.Stat(original)

	return c.isAllowed(beside) || copyErr == nil && namedErr == nil && copied.Size() == named.Size()
}

// findBeside returns the resolved path of the file that has the name at the end of a reference, or "". An image of the
// chain is never its own parent, even if its template had the same name.
func (c *chain) findBeside(from *file, r diskprobe.Reference) string {
	for _, dir := range []string{filepath.Dir(from.path), c.home} {
		name := c.namesIn(dir).Find(r)
		if name == "" {
			continue
		}

		resolved, err := resolve(filepath.Join(dir, name))
		isLayer := resolved == from.path ||
			slices.ContainsFunc(c.layers, func(l layer) bool { return l.file.path == resolved })
		if err == nil && !isLayer && c.mayRead(resolved) && !c.isPartOfLayer(resolved) {
			return resolved
		}
	}

	return ""
}

// isPartOfLayer tells whether a file has the data of a layer that is complete, and so belongs to no other one.
func (c *chain) isPartOfLayer(path string) bool {
	return slices.ContainsFunc(c.layers, func(l layer) bool {
		return slices.ContainsFunc(l.extents, func(f *file) bool { return f.path == path }) ||
			l.dataFile != nil && l.dataFile.path == path
	})
}

func (c *chain) namesIn(dir string) diskprobe.Names {
	names, isKnown := c.names[dir]
	if isKnown {
		return names
	}

	var all []string

	entries, _ := os.ReadDir(dir) // The directory need not be readable.
	for _, entry := range entries {
		all = append(all, entry.Name())
	}

	c.names[dir] = diskprobe.NewNames(all)

	return c.names[dir]
}
