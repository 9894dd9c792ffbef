package csi

import (
	"context"
	"fmt"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
)

// NodeGetVolumeStats tells how much of a volume is used, in bytes and in inodes.
func (n *Node) NodeGetVolumeStats(_ context.Context,
	r *csi.NodeGetVolumeStatsRequest) (*csi.NodeGetVolumeStatsResponse,
	error) {
	if _, err := n.mountedVolume(r.GetVolumeId(), r.GetVolumePath()); err != nil {
		return nil, err
	}
	raw, err := isDevice(r.GetVolumePath())
	if err != nil {
		return nil, err
	}
	if raw {
		size, err := sizeOf(r.GetVolumePath())
		return &csi.NodeGetVolumeStatsResponse{Usage: []*csi.VolumeUsage{{Unit: csi.VolumeUsage_BYTES, Total: size}}},
			err
	}
	var s unix.Statfs_t
	if err := unix.Statfs(r.GetVolumePath(), &s); err != nil {
		return nil, fmt.Errorf("asking how full a volume is: %w", err)
	}
	block := int64(s.Bsize) // 32 bits on some machines
	return &csi.NodeGetVolumeStatsResponse{Usage: []*csi.VolumeUsage{
		{Unit: csi.VolumeUsage_BYTES, Total: int64(s.Blocks) * block, Available: int64(s.Bavail) * block,
			Used: int64(s.Blocks-s.Bfree) * block},
		{Unit: csi.VolumeUsage_INODES, Total: int64(s.Files), Available: int64(s.Ffree),
			Used: int64(s.Files - s.Ffree)},
	}}, nil
}

// NodeExpandVolume lets a node see the new size of a volume, and enlarges the file system while it is in use.
func (n *Node) NodeExpandVolume(ctx context.Context, r *csi.NodeExpandVolumeRequest) (*csi.NodeExpandVolumeResponse,
	error) {
	m, err := n.mountedVolume(r.GetVolumeId(), r.GetVolumePath())
	if err != nil {
		return nil, err
	}
	release, err := n.busy.tryLock(r.GetVolumeId())
	if err != nil {
		return nil, err
	}
	defer release()
	target := targets.TargetName(r.GetVolumeId())
	disks, session := n.disks(target)
	if !session { // a share has its new size already
		return &csi.NodeExpandVolumeResponse{}, nil
	}
	if _, err := n.system.Run(ctx, "iscsiadm", "--mode", "node", "--targetname", target, "--rescan"); err != nil {
		return nil, err
	}
	for _, disk := range disks {
		if above := n.multipathOf(disk); above != "" {
			if _, err := n.system.Run(ctx, "multipathd", "resize", "map", above); err != nil {
				return nil, err
			}
		}
	}
	raw, err := isDevice(r.GetVolumePath())
	if err != nil {
		return nil, err
	}
	device := m.Source
	if raw {
		device = r.GetVolumePath()
	} else if err := n.growFileSystem(ctx, m, device); err != nil {
		return nil, err
	}
	size, err := sizeOf(device)
	if err != nil {
		return nil, err
	}
	return &csi.NodeExpandVolumeResponse{CapacityBytes: size}, nil
}
