// Package joined joins disks of this machine into one logical volume for a pool, and adds disks to it. DESIGN.md says
// what may be erased, and why an interruption does no harm.
package joined

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/pmsapp/pmsapp/appliance/storage/disks/activation"
	"github.com/pmsapp/pmsapp/internal/container"
	"github.com/pmsapp/pmsapp/internal/exclusive"
	"github.com/pmsapp/pmsapp/internal/joinedpath"
)

// Request asks for a new joined pool, or for more disks in one. It can be repeated.
type Request struct {
	Pool   string   `json:"pool"`   // the path of the pool; joinedpath.New makes one for a new pool
	Extend bool     `json:"extend"` // the pool exists
	Disks  []string `json:"disks"`  // the paths of whole disks
	// Removed has the joined pools that an admin has removed from this node. Their disks may be used again.
	Removed []string `json:"removed"`

	// DryRun only checks the request. The content of the disks in AssumeBlank is then ignored, because the caller is
	// about to erase them.
	DryRun      bool     `json:"dry_run"`
	AssumeBlank []string `json:"assume_blank"`

	// Activation asks the service a question in place of all this.
	Activation *activation.Query `json:"activation,omitempty"`
}

// Machine carries out requests in a process that runs as root.
type Machine struct {
	Root string // "/", except in tests
	// Run runs a program, and returns its standard output. The error is exec.ErrNotFound if it is not installed.
	Run func(ctx context.Context, program string, args ...string) ([]byte, error)
}

// ThisMachine returns the machine on which this process runs.
func ThisMachine() Machine { return Machine{Root: "/", Run: runProgram} }

// Do checks a request and carries it out, and returns the path of the pool. That differs from Request.Pool if an
// earlier request has joined the same disks. It blocks if a disk hangs.
func (m Machine) Do(ctx context.Context, r Request) (path string, err error) {
	if container.Inside() {
		return "", errors.New("a container has no LVM: join the disks on its host, and give it the logical volume")
	}

	lock, err := m.lock()
	if err != nil {
		return "", err
	}
	defer lock.Close()

	p, err := m.plan(ctx, r)
	if err != nil {
		return "", err
	}

	if !r.DryRun {
		err = p.execute(context.WithoutCancel(ctx))
	}

	return joinedpath.Of(p.group.name), err
}

func (m Machine) lock() (*exclusive.Claim, error) {
	file, err := os.OpenFile(filepath.Join(m.Root, "run/pmsapp-lvm.lock"), os.O_CREATE|os.O_RDONLY, 0o600)
	if err != nil {
		return nil, fmt.Errorf("only root can join disks: %w", err)
	}

	lock, err := exclusive.Lock(file)
	if err != nil {
		file.Close()
	}
	if errors.Is(err, exclusive.ErrHeld) {
		return nil, errors.New("this machine is still joining disks: try again, or see in dmesg whether a disk hangs")
	}

	return lock, err
}

func (p *plan) execute(ctx context.Context) error {
	for _, group := range p.removedGroups {
		if err := p.lvm.change(ctx, "vgchange", "--activate", "n", group); err != nil {
			return fmt.Errorf("the removed pool %s is still in use: %w", joinedpath.Of(group), err)
		}
	}

	if err := p.addDisks(ctx); err != nil {
		return err
	}

	volume := p.group.name + "/" + joinedpath.Volume
	switch {
	case !p.group.hasVolume:
		return p.lvm.change(ctx, "lvcreate", "--yes", "--type", "linear", "--extents", "100%FREE",
			"--name", joinedpath.Volume, p.group.name)
	case !p.request.Extend:
		return p.lvm.change(ctx, "lvchange", "--activate", "y", volume)
	case len(p.newDisks) > 0 || p.group.hasFreeSpace:
		return p.lvm.change(ctx, "lvextend", "--extents", "+100%FREE", volume)
	}

	// An interrupted lvextend may not have told the kernel.
	return p.lvm.change(ctx, "lvchange", "--refresh", volume)
}

// addDisks erases the new disks, and puts them into the volume group.
func (p *plan) addDisks(ctx context.Context) error {
	if len(p.newDisks) == 0 {
		return nil
	}

	if err := eraseEnds(p.root, p.newDisks); err != nil {
		return err
	}

	args := append([]string{"--dataalignment", fmt.Sprint(joinedpath.DataOffset, "b"), p.group.name}, p.newDisks...)
	if p.request.Extend {
		return p.lvm.change(ctx, "vgextend", args...)
	}

	return p.lvm.change(ctx, "vgcreate", append([]string{"--addtag", groupTag}, args...)...)
}
