package stored

import (
	"bytes"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"testing/fstest"
)

const (
	sector = 512
	block  = 4096
	kib    = 1 << 10
	mib    = 1 << 20
)

// manifest says what a site has. The archives have it as JSON, so its keys and their meanings never change.
type manifest struct {
	Network string   `json:"network"` // the first three bytes of all addresses
	Nodes   []string `json:"nodes"`
	Version int      `json:"version"` // of the catalog

	Volumes map[string]content `json:"volumes"` // with the clones
	Shares  map[string]tree    `json:"shares"`  // with the clones
	Trash   map[string]content `json:"trash"`
	// Idle is the volume "idle", which is not in Volumes. No host reads it before its replicas have been corrupted.
	Idle content `json:"idle"`
	// Purged is the id of a volume that was purged while the last storage node was off.
	Purged string `json:"purged,omitempty"`
	// EndedTask is the id of a task that is done.
	EndedTask string `json:"ended_task,omitempty"`

	Snapshots  []frozen `json:"snapshots"`
	Backups    []frozen `json:"backups"`
	Passphrase string   `json:"passphrase"` // of the repository
}

// frozen is a snapshot or a backup. That of a share has Files, and any other has Content.
type frozen struct {
	Volume  string  `json:"volume"`
	Name    string  `json:"name"`
	Content content `json:"content,omitzero"`
	Files   tree    `json:"files,omitempty"`
}

// freeze returns what a volume or a share has now.
func (m *manifest) freeze(volume, name string) frozen {
	return frozen{Volume: volume, Name: name, Content: m.Volumes[volume], Files: maps.Clone(m.Shares[volume])}
}

// content describes the bytes of a volume or a file by the writes that have made them.
type content struct {
	Size   int64   `json:"size"`
	Writes []write `json:"writes,omitempty"`
	Link   string  `json:"link,omitempty"` // the target, if the file is a symbolic link
}

// write is a range whose sectors repeat a line with the label and their own offset. That compresses well, and shows
// where a misplaced sector is from. A write without a label discards its range.
type write struct {
	Label  string `json:"label,omitempty"`
	Offset int64  `json:"offset"`
	Length int64  `json:"length"`
}

func (w write) bytes() []byte {
	data := make([]byte, w.Length)
	if w.Label == "" {
		return data
	}

	for at := int64(0); at < w.Length; at += sector {
		line := fmt.Appendf(nil, "%s at sector %d\n", w.Label, (w.Offset+at)/sector)
		copy(data[at:min(at+sector, w.Length)], bytes.Repeat(line, sector/len(line)+1))
	}

	return data
}

// with returns the content after a further write.
func (c content) with(w write) content {
	return content{Size: max(c.Size, w.Offset+w.Length), Writes: append(slices.Clone(c.Writes), w)}
}

func (c content) bytes() []byte {
	data := make([]byte, c.Size)
	for _, w := range c.Writes {
		copy(data[w.Offset:], w.bytes())
	}

	return data
}

// check returns an error that shows the first sector in which the bytes differ from the content.
func (c content) check(got []byte) error {
	want := c.bytes()
	if len(got) != len(want) {
		return fmt.Errorf("expected %d bytes, got %d", len(want), len(got))
	}

	for at := 0; at < len(want); at += sector {
		end := min(at+sector, len(want))
		if !bytes.Equal(got[at:end], want[at:end]) {
			return fmt.Errorf("expected %.60q in sector %d, got %.60q", want[at:end], at/sector, got[at:end])
		}
	}

	return nil
}

// tree has the files of a share by their paths.
type tree map[string]content

func (t tree) fs() fs.FS {
	files := fstest.MapFS{}
	for path, c := range t {
		files[path] = &fstest.MapFile{Data: c.bytes(), Mode: 0o644}
		if c.Link != "" {
			files[path] = &fstest.MapFile{Data: []byte(c.Link), Mode: fs.ModeSymlink}
		}
	}

	return files
}

// sorted returns the keys of a map in a fixed order.
func sorted[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
