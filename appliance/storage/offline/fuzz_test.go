package offline

import (
	"bytes"
	"context"
	"encoding/binary"
	"hash/crc32"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/seed"
)

// sector is a part of a pool that the fuzzer may damage.
type sector struct {
	file   string
	off    int
	intact []byte
}

// usedSectors leaves out zeros, the filling of data blocks, and empty sectors of a device's log.
func (n *node) usedSectors() (all []sector) {
	files := filesIn(n.t, n.path)
	zeros, blanks := make([]byte, 512), bytes.Repeat([]byte(" "), 512)

	for _, file := range slices.Sorted(maps.Keys(files)) {
		for off := 0; off < len(files[file]); off += 512 {
			b := files[file][off:][:512]
			isEmptyLog := bytes.HasPrefix(b, []byte("PMSLOGS")) && b[32]|b[33] == 0
			if !bytes.Equal(b, zeros) && !bytes.Equal(b, blanks) && !isEmptyLog {
				all = append(all, sector{file, off, bytes.Clone(b)})
			}
		}
	}

	return all
}

// damageSize is the length of an instruction for damage: a sector (2), a byte in it (2), a mask, and the kind.
const damageSize = 6

// damage changes sectors until the test ends. The result says that checksums have to reveal all changes.
func damage(t *testing.T, sectors []sector, instructions []byte) (isDetectable bool) {
	isDetectable = true

	for i := 0; i+damageSize <= min(len(instructions), 16*damageSize); i += damageSize {
		how := instructions[i:]
		s := sectors[int(binary.BigEndian.Uint16(how))%len(sectors)]
		b := bytes.Clone(s.intact)
		b[binary.BigEndian.Uint16(how[2:])%512] ^= how[4]

		switch how[5] % 8 {
		case 0:
			clear(b)
			isDetectable = false
		case 1:
			binary.BigEndian.PutUint32(b[508:], crc32.Checksum(b[:508], crc32.MakeTable(crc32.Castagnoli)))
			isDetectable = false
		}

		overwrite(t, s.file, b, s.off)
		t.Cleanup(func() { overwrite(t, s.file, s.intact, s.off) })
	}

	return isDetectable
}

// FuzzDamagedPool: the reader never crashes, writes only its destination, and names each wrong block.
func FuzzDamagedPool(f *testing.F) {
	nodes, sectors := map[bool]*node{}, map[bool][]sector{}
	for _, isDevice := range []bool{false, true} {
		n := newNode(f, isDevice)
		n.createFamily()
		n.createShare()
		n.apply(filetree.Op{Kind: filetree.Create, Dir: filetree.Root, Name: "up", Type: filetree.Symlink, Name2: ".."})
		n.save()
		n.store.Close()
		nodes[isDevice], sectors[isDevice] = n, n.usedSectors()
	}

	random := seed.Rand(f)
	for i := range 10 {
		instructions := make([]byte, (1+i)*damageSize)
		for k := range instructions {
			instructions[k] = byte(random.Uint32())
		}
		f.Add(i%2 == 0, instructions)
	}

	f.Fuzz(func(t *testing.T, isDevice bool, instructions []byte) {
		isDetectable := damage(t, sectors[isDevice], instructions)

		p, err := Open(t.Context(), nodes[isDevice].path, Options{})
		if err != nil {
			return
		}
		defer p.Close()

		_, err = p.Inspect(t.Context())
		check(t, err)

		for d, image := range nodes[isDevice].images {
			to, findings, err := extractAlone(t, p, d)
			if err != nil || !isDetectable {
				continue
			}

			want := map[string][]byte{"": image}
			if d.volume == "files" {
				want = map[string][]byte{"/a": blockOf("a")[:fileSize], "/b": blockOf("b")[:fileSize]}
			}
			for path, b := range want {
				expectWrongBlocksNamed(t, to, path, b, findings)
			}
		}
	})
}

// extractAlone extracts a dataset, and checks that nothing appears beside the destination.
func extractAlone(t *testing.T, p *Pool, d dataset) (to string, findings []Finding, err error) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()

	limit := func(done, _ int64) { // a forged size may be huge
		if done > 16*volumeSize {
			cancel()
		}
	}

	to = filepath.Join(t.TempDir(), "out")
	_, err = p.Extract(ctx, Request{Volume: d.volume, Snapshot: d.snapshot, To: to, Progress: limit,
		Found: func(f Finding) { findings = append(findings, f) }})

	entries, _ := os.ReadDir(filepath.Dir(to))
	if slices.ContainsFunc(entries, func(e os.DirEntry) bool { return e.Name() != "out" }) {
		t.Fatalf("expected only the destination, got %v", entries)
	}

	return to, findings, err
}

func expectWrongBlocksNamed(t *testing.T, to, path string, want []byte, findings []Finding) {
	got, _ := os.ReadFile(to + path) // a missing file needs a finding, too

	for off := int64(0); off < int64(len(want)); off += blockSize {
		end := min(off+blockSize, int64(len(want)))
		isRight := len(got) == len(want) && bytes.Equal(got[off:end], want[off:end])
		isNamed := slices.ContainsFunc(findings, func(f Finding) bool {
			return strings.HasPrefix(path, f.Path) && (f.Length == 0 || (f.Offset <= off && end <= f.Offset+f.Length))
		})

		if !isRight && !isNamed {
			t.Fatalf("expected the right bytes at %d of %q, or a finding, got only %v", off, to+path, findings)
		}
	}
}

// FuzzTreeStaysInDestination forges the name of an entry, which checksums keep FuzzDamagedPool from doing.
func FuzzTreeStaysInDestination(f *testing.F) {
	for _, name := range []string{"../x", "up/x", "up", "..", ".", "", "x\x00"} {
		f.Add(name, uint8(filetree.Regular))
		f.Add(name, uint8(filetree.Directory))
	}

	f.Fuzz(func(t *testing.T, name string, kind uint8) {
		if filepath.IsAbs(name) || strings.Count(name, "..")+strings.Count(name, "up") > 1 {
			t.Skip("a fault would write outside the test's directory")
		}

		outside := t.TempDir()
		top, err := openEmptyDir(outside + "/out")
		check(t, err)
		defer top.Close()
		check(t, top.Symlink("..", "up"))

		x := &extraction{ctx: t.Context(), result: Result{Counts: map[FindingKind]int{}}}
		w := fileWriter{extraction: x, tree: shareTree{Tree: filetree.New(volumeSize, 1, 1)}, top: top,
			visited: map[uint64]bool{}}
		e := entry{Name: name, Ino: 2, dir: top, path: name,
			Type: filetree.Type(kind), Mode: 0o700}
		refusal := w.writeEntry(e)

		entries, err := os.ReadDir(outside)
		check(t, err)
		if len(entries) != 1 {
			t.Errorf("expected only the destination, got %v, and the error %v", entries, refusal)
		}
	})
}

func FuzzMapFile(f *testing.F) {
	f.Add("# comment\n0x0 ? 1\n0x0 0x200 +\n0x200 0x200 +\n0x400 0x200 -\n0x600 0x200 +\n")

	f.Fuzz(func(t *testing.T, text string) {
		rescued, _ := parseMapFile(strings.NewReader(text))

		end := int64(-1)
		for _, x := range rescued {
			if x.Off <= end || x.Off+x.Len < x.Off {
				t.Fatalf("expected ascending ranges with gaps, got %v", rescued)
			}
			end = x.Off + x.Len
		}
	})
}
