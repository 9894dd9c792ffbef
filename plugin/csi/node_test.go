package csi

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"

	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/plugin/csi/csitest"
)

// disk is what the simulated host finds at every target.
type disk struct {
	serial string
	size   int64
}

func (d *disk) Serial() string       { return d.serial }
func (d *disk) Size() (int64, error) { return d.size, nil }
func (d *disk) Close()               {}

func newHost(t *testing.T, d *disk) (*Node, *csitest.Host) {
	t.Helper()
	h := &csitest.Host{Root: t.TempDir(), Login: func(_, _, _, _ string) (csitest.Disk, error) { return d, nil }}
	if err := h.Start(); err != nil {
		t.Fatal(err)
	}
	return NewNode(NodeID{Name: "a", Initiator: "iqn.2000-01.org.example:a"}, h), h
}

// published is what the controller says of the volume k8s-pvc-1.
func published(d *disk) map[string]string {
	return map[string]string{portalKey: "192.0.2.10:3260", targetKey: targets.TargetName("k8s-pvc-1"),
		serialKey: d.serial, ticketKey: "a/first"}
}

// lunAt says how to reach a volume at the virtual address.
func lunAt(target, serial string) lunAccess {
	return lunAccess{portal: "192.0.2.10:3260", target: target, serial: serial, ticket: "a/first"}
}

// TestPodLife takes a volume through the life of a container, with each call made twice.
func TestPodLife(t *testing.T) {
	for i := range 4 {
		raw, multipath := i%2 == 1, i/2 == 1
		d := &disk{strings.Repeat("1", 32), 64 << 20}
		n, h := newHost(t, d)
		h.Multipath = multipath
		kubelet := filepath.Join(t.TempDir(), "kubelet") // its directory was moved to another disk
		if err := os.Symlink(t.TempDir(), kubelet); err != nil {
			t.Fatal(err)
		}
		staging, path := filepath.Join(kubelet, "global mount"), filepath.Join(kubelet, "pod/volume")
		how := mode(csi.VolumeCapability_AccessMode_SINGLE_NODE_WRITER)
		if raw {
			how.AccessType = &csi.VolumeCapability_Block{Block: &csi.VolumeCapability_BlockVolume{}}
		}
		twice := func(call func() error) {
			t.Helper()
			for range 2 {
				if err := call(); err != nil {
					t.Fatal(err)
				}
			}
		}
		stage := func() error {
			_, err := n.NodeStageVolume(t.Context(), &csi.NodeStageVolumeRequest{VolumeId: "k8s-pvc-1",
				StagingTargetPath: staging, VolumeCapability: how, PublishContext: published(d)})
			return err
		}
		publish := func() error {
			_, err := n.NodePublishVolume(t.Context(), &csi.NodePublishVolumeRequest{VolumeId: "k8s-pvc-1",
				StagingTargetPath: staging, TargetPath: path, VolumeCapability: how, PublishContext: published(d)})
			return err
		}
		refused(t, publish(), codes.FailedPrecondition, "stage the volume first")
		twice(stage)
		twice(publish)
		if m, _, err := n.mountAt(staging); !raw && strings.Contains(m.Source, "/dev/mapper/") != multipath {
			t.Errorf("%s is mounted, and multipathd takes disks: %t, %v", m.Source, multipath, err)
		}
		if made := slices.Contains(h.TakeCommands(), "mkfs.ext4"); made == raw {
			t.Errorf("a file system was made: %t, for a raw device: %t", made, raw)
		}
		d.size = 128 << 20
		twice(func() error {
			r, err := n.NodeExpandVolume(t.Context(), &csi.NodeExpandVolumeRequest{VolumeId: "k8s-pvc-1",
				VolumePath: path})
			if !raw && err == nil && r.CapacityBytes != d.size {
				t.Errorf("the node sees %d bytes", r.CapacityBytes)
			}
			return err
		})
		ran := h.TakeCommands()
		if grown := slices.Contains(ran, "resize2fs"); grown == raw {
			t.Errorf("a file system was enlarged: %t, for a raw device: %t", grown, raw)
		}
		if grown := slices.Contains(ran, "multipathd"); grown != multipath {
			t.Errorf("a multipath device was enlarged: %t, and there is one: %t", grown, multipath)
		}
		s, err := n.NodeGetVolumeStats(t.Context(), &csi.NodeGetVolumeStatsRequest{VolumeId: "k8s-pvc-1",
			VolumePath: path})
		if err != nil || len(s.Usage) == 0 || !raw && s.Usage[0].Total == 0 {
			t.Errorf("statistics: %v %v", s, err)
		}
		twice(func() error {
			_, err := n.NodeUnpublishVolume(t.Context(), &csi.NodeUnpublishVolumeRequest{VolumeId: "k8s-pvc-1",
				TargetPath: path})
			return err
		})
		twice(func() error {
			_, err := n.NodeUnstageVolume(t.Context(), &csi.NodeUnstageVolumeRequest{VolumeId: "k8s-pvc-1",
				StagingTargetPath: staging})
			return err
		})
		if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) || len(h.Leftovers()) > 0 {
			t.Errorf("something is left: %v %q", err, h.Leftovers())
		}
	}
}

// TestOtherVolume: a session from before another volume got the same name does not give a node the wrong disk.
func TestOtherVolume(t *testing.T) {
	d := &disk{strings.Repeat("1", 32), 8 << 20}
	n, h := newHost(t, d)
	l := lunAt(targets.TargetName("k8s-pvc-1"), d.serial)
	first, err := n.attach(t.Context(), l)
	if err != nil {
		t.Fatal(err)
	}
	d.serial = strings.Repeat("2", 32)
	l.serial = d.serial
	second, err := n.attach(t.Context(), l)
	if err != nil || second == first || len(h.Leftovers()) != 1 {
		t.Errorf("the new volume is %s, and the old one was %s: %v %q", second, first, err, h.Leftovers())
	}
}

// TestFormat: a file system is made only if the volume is blank, or if nobody has used the one that was being made.
func TestFormat(t *testing.T) {
	const size = 64 << 20
	for what, c := range map[string]struct {
		has     map[int64]string // what the disk has, and where
		kind    string
		makes   bool
		refused string
	}{
		"blank":                 {kind: "ext4", makes: true},
		"a file system":         {has: map[int64]string{1024: "a simulated ext4"}, kind: "ext4"},
		"another file system":   {has: map[int64]string{0: "XFSB, simulated"}, kind: "xfs"},
		"data at the beginning": {has: map[int64]string{3 << 20: "data"}, refused: "has data"},
		"data at the end":       {has: map[int64]string{size - 4: "data"}, refused: "has data"},
		"data in the middle":    {has: map[int64]string{size/2 + 100: "data"}, refused: "has data"},
		"an unfinished file system": {has: map[int64]string{0: unfinishedMarker, 3 << 20: "tables"}, kind: "ext4",
			makes: true},
		"a file system that was not told to be finished": {has: map[int64]string{0: unfinishedMarker,
			1024: "a simulated ext4"},
			kind: "ext4", makes: true},
	} {
		n, h := newHost(t, &disk{})
		device := h.Path("/dev/sdz")
		f, err := os.Create(device)
		if err == nil {
			err = f.Truncate(size)
		}
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		for at, text := range c.has {
			if _, err := f.WriteAt([]byte(text), at); err != nil {
				t.Fatal(err)
			}
		}
		kind, made, err := n.format(t.Context(), device, "ext4")
		if c.refused != "" {
			refused(t, err, codes.FailedPrecondition, c.refused)
		} else if err != nil {
			t.Errorf("%s: %v", what, err)
		}
		if ran := slices.Contains(h.TakeCommands(), "mkfs.ext4"); ran != c.makes || made != c.makes || kind != c.kind {
			t.Errorf("%s: a file system was made: %t, and reported: %t; it is %q", what, ran, made, kind)
		}
		if begun, err := isUnfinished(f); begun || err != nil {
			t.Errorf("%s: the volume still has the mark %v", what, err)
		}
	}
	// A disk that cannot be read is not taken for a blank one, although blkid finds nothing on it.
	n, h := newHost(t, &disk{})
	if err := os.WriteFile(h.Path("/dev/sdz"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, _, err := n.format(t.Context(), h.Path("/dev/sdz"), "ext4"); err == nil || len(h.TakeCommands()) > 0 {
		t.Error("a file system was made on a disk that cannot be read")
	}
}

// lateMultipathd is a host whose multipathd takes a disk just before a command wants it. udev makes the new device
// only after the driver has looked for it once.
type lateMultipathd struct {
	*csitest.Host
	before string // the command
	disk   string // the name of the disk, once it is taken
	looks  int
}

func (h *lateMultipathd) Run(ctx context.Context, name string, args ...string) (string, error) {
	if name != h.before || h.disk != "" {
		return h.Host.Run(ctx, name, args...)
	}
	h.disk = filepath.Base(args[slices.IndexFunc(args, func(a string) bool { return strings.Contains(a, "/dev/sd") })])
	dm := h.Host.Path("/sys/block/" + h.disk + "/holders/dm-0/dm")
	return "", errors.Join(errors.New("the device is busy"), os.MkdirAll(dm, 0o755),
		os.WriteFile(dm+"/uuid", []byte("mpath-3600\n"), 0o600), os.WriteFile(dm+"/name", []byte("mpatha\n"), 0o600))
}

func (h *lateMultipathd) Path(file string) string {
	at := h.Host.Path(file)
	if file == "/dev/mapper/mpatha" {
		if h.looks++; h.looks == 2 { // If this fails, the driver finds no device.
			_ = errors.Join(os.MkdirAll(filepath.Dir(at), 0o755), os.Symlink("../"+h.disk, at))
		}
	}
	return at
}

// TestLateMultipathd: whenever multipathd takes the disk, the same call goes on with multipath's device.
func TestLateMultipathd(t *testing.T) {
	for _, before := range []string{"mkfs.ext4", "mount"} {
		d := &disk{strings.Repeat("1", 32), 64 << 20}
		n, h := newHost(t, d)
		n.system = &lateMultipathd{Host: h, before: before}
		staging := filepath.Join(t.TempDir(), "staging")
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := n.NodeStageVolume(ctx, &csi.NodeStageVolumeRequest{VolumeId: "k8s-pvc-1",
			StagingTargetPath: staging, VolumeCapability: mode(csi.VolumeCapability_AccessMode_SINGLE_NODE_WRITER),
			PublishContext: published(d)}); err != nil {
			t.Fatalf("before %s: %v", before, err)
		}
		if m, _, err := n.mountAt(staging); !strings.HasSuffix(m.Source, "/dev/mapper/mpatha") {
			t.Errorf("before %s: %q is mounted: %v", before, m.Source, err)
		}
	}
}
