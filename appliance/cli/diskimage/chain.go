package diskimage

import (
	"errors"
	"os"
	"path/filepath"
	"slices"

	"github.com/pmsapp/pmsapp/internal/diskprobe"
)

// maxLayers bounds the chain of an image's parents, which may be a loop.
const maxLayers = 64

// layer is an image without its parent.
type layer struct {
	format   diskprobe.Format
	file     *file
	header   diskprobe.Header
	dataFile *file          // where a qcow2 image keeps its data, if not in itself
	extents  []*file        // the files that a VMDK descriptor names, in the order of its header
	node     map[string]any // describes the layer for QEMU, without its parent
}

// chain is an image with its parents, and all their files.
type chain struct {
	allowed []string // the files and directories that the admin has named, resolved
	home    string   // the directory of the image
	layers  []layer  // the image itself comes first
	files   []*file
	writers writers
	names   map[string]diskprobe.Names // of the directories in which references were looked up
	scratch string                     // a temporary directory with descriptors and links for QEMU, or ""

	inspection *diskprobe.Inspection // nil until the image itself is open
}

// resolve returns the absolute path of a file, without symbolic links.
func resolve(path string) (string, error) {
	path, err := filepath.EvalSymlinks(path)
	if err != nil {
		return "", err
	}

	return filepath.Abs(path)
}

// load opens an image and all files that it refers to. The chain has to be closed, also after an error.
func (c *chain) load(path string, options Options) error {
	for _, name := range options.Allow {
		allowed, err := resolve(name)
		if err != nil {
			return badImage("--allow: %v", err)
		}

		c.allowed = append(c.allowed, allowed)
	}

	resolved, err := resolve(path)
	if err != nil {
		return badImage("there is no file %q here, or it cannot be read: %v", path, errors.Unwrap(err))
	}

	c.home, c.names = filepath.Dir(resolved), map[string]diskprobe.Names{}

	f, err := c.open(resolved)
	if err != nil {
		return err
	}

	err = c.inspect(f, path, options)
	if err != nil {
		return err
	}

	err = c.addLayer(f, c.inspection.Format, options.Format == "")
	for err == nil && c.lastLayer().header.Parent.Written != "" {
		if len(c.layers) == maxLayers {
			return badImage("%q has more than %d parents, or is its own parent", path, maxLayers-1)
		}

		err = c.addParent(c.lastLayer())
	}

	return err
}

func (c *chain) lastLayer() layer { return c.layers[len(c.layers)-1] }

// addLayer adds an image to the chain, and opens the files with its data. isProbed says that nobody has named its
// format.
func (c *chain) addLayer(f *file, format diskprobe.Format, isProbed bool) (err error) {
	l := layer{file: f, format: format, header: diskprobe.ReadHeader(f.probe(), format)}
	if l.header.MergeAdvice != "" {
		return badImage("%s is a differencing disk: %s", f, diskprobe.WithFile(l.header.MergeAdvice, f.path))
	}

	// This may be a raw disk whose guest has written a header that names the disk of a neighbour.
	needsOthers := l.header.Parent.Written != "" || l.header.QCOW2.HasDataFile ||
		l.header.VMDK != nil && !l.header.VMDK.IsEmbedded
	if needsOthers && isProbed && diskprobe.FormatByName(f.path) == "" {
		return badImage("%s looks like a %s image that needs other files, but its name does not say so: "+
			"if it is one, add --format %s or give it the ending .%s; otherwise add --format raw",
			f, format, format, format)
	}

	switch format {
	case diskprobe.QCOW2:
		err = c.openQCOW2(&l)
	case diskprobe.VMDK:
		err = c.openVMDK(&l)
	case diskprobe.VHD:
		err = checkVHD(f)
	}

	c.layers = append(c.layers, l)

	return err
}

func (c *chain) open(resolved string) (*file, error) {
	if i := slices.IndexFunc(c.files, func(f *file) bool { return f.path == resolved }); i >= 0 {
		return c.files[i], nil
	}

	f, err := openFile(resolved, c.writers)
	if err == nil {
		c.files = append(c.files, f)
	}

	return f, err
}

func (c *chain) close() {
	for _, f := range c.files {
		f.Close()
	}

	if c.scratch != "" {
		_ = os.RemoveAll(c.scratch) // It has only links and a few small files.
	}
}
