package joined

import (
	"context"
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/storage/blockdev"
	"github.com/pmsapp/pmsapp/appliance/storage/disks"
	"github.com/pmsapp/pmsapp/internal/joinedpath"
)

// plan is a request that has passed all checks, with what is left to do for it.
type plan struct {
	request Request
	root    string
	lvm     lvm
	known   inventory

	group         volumeGroup // of the pool
	newDisks      []string    // the kernel's paths of the disks that are not in that group yet
	removedGroups []string    // the volume groups of the removed pools that some of these disks are in
}

// plan checks a request. It writes nothing.
func (m Machine) plan(ctx context.Context, r Request) (*plan, error) {
	if !joinedpath.Is(r.Pool) {
		return nil, fmt.Errorf("%.200q is not the path of a joined pool", r.Pool)
	}

	local, err := disks.LocalDisks(m.Root)
	if err != nil {
		return nil, err
	}

	named, err := findDisks(m.Root, r.Disks, local)
	if err != nil {
		return nil, err
	}

	// A new pool may be the remedy for a disk that hangs, so LVM must not read the other disks then.
	visible := named
	if r.Extend {
		visible = slices.DeleteFunc(local, func(disk blockdev.Device) bool { return disk.ForeignUse() != "" })
	}

	p := &plan{request: r, root: m.Root, lvm: lvm{m, visible}}
	p.known, err = p.lvm.inventory(ctx)
	if err != nil {
		return nil, err
	}

	if err := p.chooseGroup(named); err != nil {
		return nil, err
	}

	for i, disk := range named {
		if err := p.admit(disk, r.Disks[i]); err != nil {
			return nil, fmt.Errorf("%s cannot be joined: %w", r.Disks[i], err)
		}
	}

	if !r.Extend {
		if err := m.checkComesBack(ctx, p.group.name, named); err != nil {
			return nil, err
		}
	}

	return p, checkAlike(m.Root, slices.Concat(p.group.disks, p.newDisks))
}

// chooseGroup sets the volume group of the pool.
func (p *plan) chooseGroup(named []blockdev.Device) error {
	p.group = p.known.group(joinedpath.Group(p.request.Pool))

	if p.request.Extend {
		switch {
		case !p.group.isOurs || !p.group.hasVolume:
			return fmt.Errorf("the volume group of %s is not as pmsApp has made it: extend it with vgextend and "+
				"lvextend", p.request.Pool)
		case p.group.lacksDisk:
			return fmt.Errorf("%s lacks one of its disks", p.request.Pool)
		}

		return nil
	}

	earlier := p.known.group(p.known.onDisk(named[0]).Group)
	isOutside := func(disk blockdev.Device) bool { return !slices.Contains(earlier.disks, kernelPath(disk)) }
	hasSameDisks := len(earlier.disks) == len(named) && !slices.ContainsFunc(named, isOutside)

	switch {
	case earlier.isOurs && hasSameDisks && !earlier.lacksDisk && !p.isRemoved(earlier) &&
		!p.assumesBlank(p.request.Disks[0]):
		p.group = earlier
	case len(p.group.disks) > 0:
		return fmt.Errorf("%s exists already", p.request.Pool)
	}

	return nil
}

func (p *plan) isRemoved(group volumeGroup) bool {
	return group.isOurs && slices.ContainsFunc(p.request.Removed, func(path string) bool {
		return joinedpath.Group(path) == group.name
	})
}

func (p *plan) assumesBlank(path string) bool {
	return p.request.DryRun && slices.Contains(p.request.AssumeBlank, path)
}

// admit adds a disk to the plan, or says why it must not be erased. The request calls the disk by path.
func (p *plan) admit(disk blockdev.Device, path string) error {
	label := p.known.onDisk(disk)
	group := p.known.group(label.Group)

	switch {
	case p.assumesBlank(path) && disk.LocalUse() == "":
	case label.Group == p.group.name:
		return nil
	case p.isRemoved(group):
		if !slices.Contains(p.removedGroups, group.name) {
			p.removedGroups = append(p.removedGroups, group.name)
		}
	case group.isOurs:
		return fmt.Errorf("it is a part of the pool %[1]s, which this node has not removed; if pmsapp pool list lacks "+
			"it, pmsapp pool add %[1]s takes it up", joinedpath.Of(group.name))
	case label.Group != "":
		return fmt.Errorf("it is a part of the volume group %s", label.Group)
	case disk.LocalUse() != "":
		return fmt.Errorf("it is in use (%s)", disk.LocalUse())
	case label.isLeftover():
	default:
		if err := checkBlank(p.root, disk); err != nil {
			return err
		}
	}

	p.newDisks = append(p.newDisks, kernelPath(disk))

	return nil
}
