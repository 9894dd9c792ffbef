package admin

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/replication/initiator"
)

// testSizes: a volume of any multiple of 512 bytes has exactly this size for hosts and in all answers, whatever is done
// with it. So do its snapshots and clones.
func testSizes(s site) {
	for i, size := range []int{528 << 10, 3<<20 + 512} {
		v, want := fmt.Sprint("odd", i), content(size)
		image := filepath.Join(s.T.TempDir(), "image")
		s.Must(os.WriteFile(image, want, 0o600))
		s.newLUN(v, int64(size))
		s.mirror(image, v, "unmap")
		s.has(v, want)
		s.admin("snapshot create %s --name first", v)

		// The volume grows within its padding at the leader, and then beyond it at another server.
		grown := slices.Clone(want)
		for _, more := range []int{512, 1 << 20} {
			s.admin("volume resize %s +%d", v, more)
			grown = append(grown, make([]byte, more)...)
			s.has(v, grown)
			copy(grown[len(grown)-2048:], want[:2048])
			s.write(v, int64(len(grown)-2048), want[:2048])
			s.serveElsewhere(v)
		}
		s.zeroEnd(v, grown)
		s.snapshotHas(v, "first", image, int64(len(grown)))

		s.admin("clone create %s first %s-clone --export", v, v)
		s.has(v+"-clone", want)
		s.admin("volume copy %s %s-copy --export", v, v)
		s.settled(v + "-copy")
		s.has(v+"-copy", grown)

		s.admin("volume delete %s-clone --unexport", v)
		if out := s.admin("volume list --trash --json"); !strings.Contains(out, fmt.Sprintf(`"size": %d,`, size)) {
			s.T.Errorf("the trash has no volume of %d bytes: %s", size, out)
		}
		s.admin("volume restore %s-clone", v)
		s.admin("lun export %s-clone --everybody --yes", v)
		s.has(v+"-clone", want)

		s.admin("snapshot restore %s first --yes", v)
		s.has(v, append(want, make([]byte, len(grown)-size)...))
	}
	refused(s.T, s.Binary, s.Nodes[0].File, strings.Fields("volume create odd --size 1025K --block 4096"),
		"in steps of 4 KiB")
	refused(s.T, s.Binary, s.Nodes[0].File, strings.Fields("share create odd --size 1025K"), "in steps of 4 KiB")
}

// serveElsewhere lets another node than the leader serve a volume that has its replicas on node1 and node2.
func (s site) serveElsewhere(volume string) {
	s.T.Helper()
	server := "node2"
	if s.AwaitStatus("a leader", func(st api.Status) bool { return st.Leader != "" }).Leader == server {
		server = "node1"
	}
	s.admin("lun export %s --change --paths nodes", volume)
	s.admin("volume set %s --server %s", volume, server)
}

// has checks the size and the content of a LUN, and that no command reaches the first block behind its end.
func (s site) has(volume string, want []byte) {
	s.T.Helper()
	size, blocks := int64(len(want)), uint64(len(want)/512)
	v := s.settled(volume)
	compare(s.Site, volume, want)
	d := login(s.Site, volume)
	defer d.Close()
	short := make([]byte, 8)
	_, err := d.Command(s.Ctx, []byte{0x25, 9: 0}, nil, short) // READ CAPACITY (10)
	s.Must(err)
	if last := binary.BigEndian.Uint32(short); v.Size != size || d.Geometry().Size != size || uint64(last) != blocks-1 {
		s.T.Fatalf("%s should have %d bytes: REST says %d, READ CAPACITY %d, and its last block is %d", volume, size,
			v.Size, d.Geometry().Size, last)
	}
	status := make([]byte, 8+16*8)
	_, err = d.Command(s.Ctx, cdb16(0x9e, 0x12, blocks-1, uint32(len(status))), nil, status) // GET LBA STATUS
	s.Must(err)
	if binary.BigEndian.Uint32(status) != 20 || binary.BigEndian.Uint32(status[16:]) != 1 {
		s.T.Errorf("the status of the last block of %s: %x", volume, status)
	}
	for name, c := range map[string][2][]byte{
		"WRITE":      {cdb16(0x8a, 0, blocks-1, 2), content(1024)},
		"WRITE SAME": {cdb16(0x93, 0, blocks-1, 2), content(512)},
		"UNMAP":      unmap(blocks-1, 2),
	} {
		if _, err := d.Command(s.Ctx, c[0], c[1], nil); !isOutOfRange(err) {
			s.T.Errorf("%s across the end of %s: %v", name, volume, err)
		}
	}
}

// zeroEnd zeroes the last block of a LUN by UNMAP, and the one before it by WRITE SAME. It does the same in want.
func (s site) zeroEnd(volume string, want []byte) {
	s.T.Helper()
	d, blocks := login(s.Site, volume), uint64(len(want)/512)
	defer d.Close()
	for _, c := range [][2][]byte{unmap(blocks-1, 1), {cdb16(0x93, 0, blocks-2, 1), make([]byte, 512)}} {
		_, err := d.Command(s.Ctx, c[0], c[1], nil)
		s.Must(err)
	}
	clear(want[len(want)-1024:])
	s.has(volume, want)
}

// snapshotHas compares a snapshot with an image, by each way to read it. now is the present size of the volume.
func (s site) snapshotHas(volume, snapshot, image string, now int64) {
	s.T.Helper()
	want, err := os.ReadFile(image)
	s.Must(err)
	var shown struct{ Size int }
	s.Must(json.Unmarshal([]byte(s.admin("snapshot show %s %s --json", volume, snapshot)), &shown))
	var read bytes.Buffer
	s.run(&read, s.Binary, "snapshot", "read", volume, snapshot, "--config", s.Nodes[2].File)
	if shown.Size != len(want) || !bytes.Equal(read.Bytes(), want) {
		s.T.Errorf("the snapshot of %d bytes is shown with %d, and read with %d", len(want), shown.Size, read.Len())
	}

	lun, err := s.Client().ExportSnapshot(s.Ctx, volume, snapshot, api.NewSnapshotLUN{})
	s.Must(err)
	s.run(nil, "qemu-img", "convert", "-f", "raw", "-O", "raw", s.url(lun.Target), image+".read")
	if got, err := os.ReadFile(image + ".read"); err != nil || !bytes.Equal(got, want) {
		s.T.Errorf("QEMU has read %d bytes of %d, or other ones: %v", len(got), len(want), err)
	}
	s.admin("snapshot unexport %s %s", volume, snapshot)

	diff, err := s.Client().DiffSnapshots(s.Ctx, volume, snapshot, "", 0)
	s.Must(err)
	if n := len(diff.Ranges); diff.Size != now || n == 0 || diff.Ranges[n-1].Offset+diff.Ranges[n-1].Length != now {
		s.T.Errorf("the difference to the volume of %d bytes, whose end was written: %+v", now, diff)
	}
}

// cdb16 returns a SCSI command of 16 bytes.
func cdb16(op, action byte, lba uint64, n uint32) []byte {
	return append(binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64([]byte{op, action}, lba), n), 0, 0)
}

// unmap returns an UNMAP of some blocks, and its data.
func unmap(lba uint64, n uint32) [2][]byte {
	list := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64([]byte{1: 22, 3: 16, 7: 0}, lba), n)
	return [2][]byte{{0x42, 8: 24, 9: 0}, append(list, 0, 0, 0, 0)}
}

func isOutOfRange(err error) bool {
	var e *initiator.StatusError
	return errors.As(err, &e) && e.Sense.ASC == 0x21
}
