package diskimage

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"unicode/utf8"

	"github.com/pmsapp/pmsapp/internal/diskprobe"
)

// driverOf returns QEMU's name for a format.
func driverOf(format diskprobe.Format) string {
	if format == diskprobe.VHD {
		return "vpc"
	}

	return string(format)
}

// spec describes the layers from the index i on for QEMU. It names the format, the parent and the data file of each,
// so that QEMU neither probes a format nor follows these names itself. It needs describeLayers.
func (c *chain) spec(i int) string {
	b, _ := json.Marshal(c.node(i)) // It has only maps and strings.
	return "json:" + string(b)
}

func (c *chain) node(i int) map[string]any {
	if i == len(c.layers) {
		return nil
	}

	node := maps.Clone(c.layers[i].node)
	if c.layers[i].format == diskprobe.QCOW2 || c.layers[i].format == diskprobe.VMDK {
		node["backing"] = c.node(i + 1)
	}

	return node
}

// describeLayers sets the node of each layer.
func (c *chain) describeLayers() (err error) {
	for i, l := range c.layers {
		node := map[string]any{"driver": driverOf(l.format)}
		c.layers[i].node = node

		if l.format == diskprobe.VHD { // For most creators QEMU would round the size down to cylinders.
			node["force_size_calc"] = "current_size"
		}

		if len(l.extents) > 0 {
			node["file"], err = c.descriptorNode(i)
		} else {
			node["file"], err = c.fileNode(l.file, fmt.Sprintf("image-%d", i))
		}

		if err == nil && l.dataFile != nil {
			node["data-file"], err = c.fileNode(l.dataFile, fmt.Sprintf("data-%d", i))
		}

		if err != nil {
			return fmt.Errorf("preparing the image for QEMU: %w", err)
		}
	}

	return nil
}

// fileNode describes a file. JSON cannot carry a path that is not UTF-8, so such a file is named by a link.
func (c *chain) fileNode(f *file, linkName string) (node map[string]any, err error) {
	node = map[string]any{"driver": "file", "filename": f.path}
	if f.isDevice {
		node["driver"] = "host_device"
	}

	if !utf8.ValidString(f.path) {
		node["filename"], err = c.link(f, linkName)
	}

	return node, err
}

// descriptorNode writes a descriptor for the layer with the index i, and describes that file. QEMU never sees the
// original. It would follow the names in it, does not know its encodings, and reads an extent twice after an empty
// line.
func (c *chain) descriptorNode(i int) (map[string]any, error) {
	l := c.layers[i]
	original := l.header.VMDK

	var text strings.Builder
	fmt.Fprintf(&text, "# Disk DescriptorFile\nversion=1\nCID=%08x\nparentCID=%08x\ncreateType=%q\n", original.CID,
		original.ParentCID, original.CreateType)

	for n, x := range original.Extents {
		name := fmt.Sprintf("extent-%d-%d", i, n)

		_, err := c.link(l.extents[n], name)
		if err != nil {
			return nil, err
		}

		if x.IsFlat() {
			fmt.Fprintf(&text, "RW %d FLAT %q %d\n", x.Sectors, name, x.Offset)
		} else {
			fmt.Fprintf(&text, "RW %d %s %q\n", x.Sectors, x.Kind, name)
		}
	}

	path := filepath.Join(c.scratch, fmt.Sprintf("descriptor-%d", i))

	return map[string]any{"driver": "file", "filename": path}, os.WriteFile(path, []byte(text.String()), 0o600)
}

// link makes a symbolic link to a file in the scratch directory, and returns its path.
func (c *chain) link(f *file, name string) (path string, err error) {
	if c.scratch == "" {
		c.scratch, err = os.MkdirTemp("", "pmsapp-image")
		if err != nil {
			return "", err
		}
	}

	path = filepath.Join(c.scratch, name)

	return path, os.Symlink(f.path, path)
}
