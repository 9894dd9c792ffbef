package csi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"

	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/internal/mounttable"
)

// Node is the CSI node service, which attaches and mounts volumes for the containers of one Kubernetes node. It keeps
// no state of its own: the kernel knows what this node is logged in to, and what is mounted. Its methods are safe for
// concurrent use.
type Node struct {
	csi.UnimplementedNodeServer
	id           NodeID // the id at the start; addressState has the present address
	addressState addressState
	system       System
	busy         volumeLocks
}

// NewNode returns the service for the node on which the process runs.
func NewNode(id NodeID, s System) *Node {
	return &Node{id: id, addressState: addressState{address: id.Address}, system: s}
}

// NodeGetInfo tells the orchestrator the id by which the controller recognises this node, and the node's topology.
func (n *Node) NodeGetInfo(context.Context, *csi.NodeGetInfoRequest) (*csi.NodeGetInfoResponse, error) {
	address, ok := n.addressState.reportAddress()
	if !ok {
		return nil, statusError(codes.Unavailable,
			"the iSCSI portal of pmsApp has not reported yet from which address this "+
				"node comes: look whether a node of pmsApp leads, and whether this node reaches the portal")
	}
	id := n.id
	id.Address = address
	return &csi.NodeGetInfoResponse{NodeId: id.String(), AccessibleTopology: topologyOf(n.id.Name)}, nil
}

// NodeGetCapabilities lists the optional calls that this driver has.
func (n *Node) NodeGetCapabilities(context.Context, *csi.NodeGetCapabilitiesRequest) (*csi.NodeGetCapabilitiesResponse,
	error) {
	out := &csi.NodeGetCapabilitiesResponse{}
	for _, t := range []csi.NodeServiceCapability_RPC_Type{csi.NodeServiceCapability_RPC_STAGE_UNSTAGE_VOLUME,
		csi.NodeServiceCapability_RPC_EXPAND_VOLUME, csi.NodeServiceCapability_RPC_GET_VOLUME_STATS} {
		out.Capabilities = append(out.Capabilities, &csi.NodeServiceCapability{
			Type: &csi.NodeServiceCapability_Rpc{Rpc: &csi.NodeServiceCapability_RPC{Type: t}}})
	}
	return out, nil
}

// lunOf reads from the publish context how to reach a volume.
func lunOf(published map[string]string) (lunAccess, error) {
	l := lunAccess{portal: published[portalKey], target: published[targetKey], serial: published[serialKey],
		ticket: published[ticketKey], homes: published[homesKey], timers: timerSettings(published)}
	if l.portal == "" || l.target == "" || l.serial == "" {
		return l, missingField("publish context of this driver's controller")
	}
	return l, nil
}

// NodeStageVolume makes a volume available on this node: it mounts a share, or logs in to a LUN. Unless the LUN is used
// as a raw device, it is also mounted, and formatted first if it is blank.
func (n *Node) NodeStageVolume(ctx context.Context, r *csi.NodeStageVolumeRequest) (*csi.NodeStageVolumeResponse,
	error) {
	switch {
	case r.GetVolumeId() == "":
		return nil, missingField("volume id")
	case r.GetStagingTargetPath() == "":
		return nil, missingField("staging target path")
	case r.GetVolumeCapability() == nil:
		return nil, missingField("volume capability")
	}
	release, err := n.busy.tryLock(r.GetVolumeId())
	if err != nil {
		return nil, err
	}
	defer release()
	if r.GetPublishContext()[exportKey] != "" {
		err = n.stageShare(ctx, r)
	} else {
		err = n.stageLUN(ctx, r)
	}
	if err != nil {
		return nil, err
	}
	return &csi.NodeStageVolumeResponse{}, nil
}

func (n *Node) stageShare(ctx context.Context, r *csi.NodeStageVolumeRequest) error {
	at, from := r.GetStagingTargetPath(), r.GetPublishContext()[exportKey]
	m, mounted, err := n.mountAt(at)
	if err != nil {
		return err
	}
	if mounted {
		if m.Source != from {
			return statusError(codes.AlreadyExists, "%s is mounted at %s, and not %s", m.Source, at, from)
		}
		return nil
	}
	// The mount option "hard" makes pods wait for a cluster that is offline, even if the node's nfsmount.conf says
	// otherwise.
	options := append([]string{"hard", r.GetPublishContext()[optionsKey]},
		r.GetVolumeCapability().GetMount().GetMountFlags()...)
	// A StorageClass has the same mount options for LUNs and shares. The option discard is left out here, because NFS
	// rejects it, and frees space without it.
	options = slices.DeleteFunc(options, func(o string) bool { return o == "discard" })
	return n.mount(ctx, at, "--types", "nfs", "--options", strings.Join(options, ","), from)
}

func (n *Node) stageLUN(ctx context.Context, r *csi.NodeStageVolumeRequest) error {
	l, err := lunOf(r.GetPublishContext())
	if err != nil {
		return err
	}
	device, err := n.attach(ctx, l)
	if err != nil || r.GetVolumeCapability().GetBlock() != nil {
		return err
	}
	at, how := r.GetStagingTargetPath(), r.GetVolumeCapability().GetMount()
	m, mounted, err := n.mountAt(at)
	switch {
	case err != nil:
		return err
	case !mounted:
		kind := cmp.Or(how.GetFsType(), fileSystems()[0])
		err = n.mountLUN(ctx, device, at, kind, how.GetMountFlags())
		if err == nil || n.device(l) == device {
			return err
		}
		// multipathd has taken the disk meanwhile, and udev may not have made the new device yet.
		if device, err = n.attach(ctx, l); err != nil {
			return err
		}
		return n.mountLUN(ctx, device, at, kind, how.GetMountFlags())
	case m.Source != device:
		return statusError(codes.AlreadyExists, "%s is mounted at %s, and not this volume's %s", m.Source, at, device)
	}
	return n.growFileSystem(ctx, m, device) // an earlier call may have been interrupted before this step
}

// mountLUN mounts a device. A blank device is formatted first. An existing file system is repaired if necessary, and is
// grown to the size of the device, because a clone may be larger than its source.
func (n *Node) mountLUN(ctx context.Context, device, at, kind string, flags []string) error {
	kind, made, err := n.format(ctx, device, kind)
	if err != nil {
		return err
	}
	if !made {
		if err := n.checkFileSystem(ctx, device, kind); err != nil {
			return err
		}
	}
	if kind == "xfs" { // a clone has the same UUID as its source, which may be mounted here, too
		flags = append(flags[:len(flags):len(flags)], "nouuid")
	}
	arg := []string{"--types", kind, device}
	if len(flags) > 0 {
		arg = append([]string{"--options", strings.Join(flags, ",")}, arg...)
	}
	if err := n.mount(ctx, at, arg...); err != nil || made {
		return err
	}
	return n.growFileSystem(ctx, mounttable.Mount{Point: at, Type: kind}, device)
}

// mount makes a directory, and mounts something there.
func (n *Node) mount(ctx context.Context, at string, args ...string) error {
	if err := os.MkdirAll(at, 0o750); err != nil {
		return fmt.Errorf("making the directory for a volume: %w", err)
	}
	_, err := n.system.Run(ctx, "mount", append(args, at)...)
	return err
}

// NodeUnstageVolume unmounts a volume, and logs out of it.
func (n *Node) NodeUnstageVolume(ctx context.Context, r *csi.NodeUnstageVolumeRequest) (*csi.NodeUnstageVolumeResponse,
	error) {
	if r.GetStagingTargetPath() == "" {
		return nil, missingField("staging target path")
	}
	if err := n.unmountThen(ctx, r.GetVolumeId(), r.GetStagingTargetPath(), func() error {
		return n.detach(ctx, targets.TargetName(r.GetVolumeId()))
	}); err != nil {
		return nil, err
	}
	return &csi.NodeUnstageVolumeResponse{}, nil
}

// unmountThen unmounts a volume at a path, and then calls the function `end`. It holds the volume's lock during both
// steps, so no other CSI call changes the volume meanwhile.
func (n *Node) unmountThen(ctx context.Context, volume, path string, end func() error) error {
	if volume == "" {
		return missingField("volume id")
	}
	release, err := n.busy.tryLock(volume)
	if err != nil {
		return err
	}
	defer release()
	if err := n.unmount(ctx, path); err != nil {
		return err
	}
	return end()
}

// NodePublishVolume bind-mounts a staged volume at the target path of a container.
func (n *Node) NodePublishVolume(ctx context.Context, r *csi.NodePublishVolumeRequest) (*csi.NodePublishVolumeResponse,
	error) {
	switch {
	case r.GetVolumeId() == "":
		return nil, missingField("volume id")
	case r.GetTargetPath() == "":
		return nil, missingField("target path")
	case r.GetVolumeCapability() == nil:
		return nil, missingField("volume capability")
	case r.GetStagingTargetPath() == "":
		return nil, statusError(codes.FailedPrecondition,
			"the request has no staging target path: stage the volume first")
	}
	release, err := n.busy.tryLock(r.GetVolumeId())
	if err != nil {
		return nil, err
	}
	defer release()
	if _, mounted, err := n.mountAt(r.GetTargetPath()); err != nil || mounted {
		return &csi.NodePublishVolumeResponse{}, err
	}
	if err := n.bind(ctx, r); err != nil {
		return nil, err
	}
	return &csi.NodePublishVolumeResponse{}, nil
}

// bind mounts the staged directory, or the device, at the path of the container.
func (n *Node) bind(ctx context.Context, r *csi.NodePublishVolumeRequest) error {
	options, from, at := "bind", r.GetStagingTargetPath(), r.GetTargetPath()
	if r.GetReadonly() {
		options += ",ro"
	}
	if published := r.GetPublishContext(); n.isStale(published[targetKey], published[ticketKey]) {
		return errStale(published[targetKey])
	}
	if r.GetVolumeCapability().GetBlock() == nil {
		_, staged, err := n.mountAt(from)
		if err == nil && !staged {
			err = statusError(codes.FailedPrecondition, "nothing is mounted at %s: stage the volume first", from)
		}
		if err != nil {
			return err
		}
		return n.mount(ctx, at, "--options", options, from)
	}
	l, err := lunOf(r.GetPublishContext())
	if err != nil {
		return err
	}
	if from = n.device(l); from == "" {
		return statusError(codes.FailedPrecondition, "this node has no device of %s: stage the volume first",
			r.GetVolumeId())
	}
	if err := os.MkdirAll(filepath.Dir(at), 0o750); err != nil {
		return fmt.Errorf("making the directory for a device: %w", err)
	}
	f, err := os.OpenFile(at, os.O_CREATE|os.O_RDONLY, 0o600) // the device is mounted over this file
	if err != nil {
		return fmt.Errorf("making the file for a device: %w", err)
	}
	f.Close()
	_, err = n.system.Run(ctx, "mount", "--options", options, from, at)
	return err
}

// NodeUnpublishVolume unmounts a volume from the target path of a container, and removes the mount point.
func (n *Node) NodeUnpublishVolume(ctx context.Context, r *csi.NodeUnpublishVolumeRequest) (
	*csi.NodeUnpublishVolumeResponse, error) {
	if r.GetTargetPath() == "" {
		return nil, missingField("target path")
	}
	if err := n.unmountThen(ctx, r.GetVolumeId(), r.GetTargetPath(), func() error {
		return removeMountPoint(r.GetTargetPath())
	}); err != nil {
		return nil, err
	}
	return &csi.NodeUnpublishVolumeResponse{}, nil
}

// mountedVolume returns the mount at the volume path of a CSI request. The error is NotFound if nothing is mounted
// there.
func (n *Node) mountedVolume(volume, path string) (m mounttable.Mount, err error) {
	switch {
	case volume == "":
		return m, missingField("volume id")
	case path == "":
		return m, missingField("volume path")
	}
	m, mounted, err := n.mountAt(path)
	if err == nil && !mounted {
		err = statusError(codes.NotFound, "%s is not mounted at %s", volume, path)
	}
	return m, err
}

// sizeOf returns the size of a device in bytes.
func sizeOf(device string) (int64, error) {
	f, err := os.Open(device)
	if err != nil {
		return 0, fmt.Errorf("finding the size of a device: %w", err)
	}
	defer f.Close()
	size, err := f.Seek(0, 2)
	if err != nil {
		return 0, fmt.Errorf("finding the size of a device: %w", err)
	}
	return size, nil
}

// isDevice reports whether a raw device is mounted at a path, and not a directory.
func isDevice(path string) (bool, error) {
	i, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, statusError(codes.NotFound, "there is no %s", path)
	}
	if err != nil {
		return false, fmt.Errorf("looking at a volume: %w", err)
	}
	return !i.IsDir(), nil
}
