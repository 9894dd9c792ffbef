package cli

import (
	"fmt"
	"os"

	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/storage/luks"
	"github.com/pmsapp/pmsapp/replication/replica"
)

type poolRepairCmd struct {
	Path string `arg:"" help:"The block device of a pool of this machine."`
}

func (poolRepairCmd) examples() []example {
	return []example{{line: "pmsapp pool repair /dev/disk/by-id/DISK"}}
}

// Help implements kong.HelpProvider.
func (poolRepairCmd) Help() string {
	return "While the node runs, pvcreate, mkfs, wipefs and Proxmox' \"Wipe Disk\" refuse the disk. The node " +
		"repairs an empty partition table (\"Initialize Disk\") and zeros in the first MiB by itself, and warns. " +
		"If there is a new partition, LVM or other data in the first MiB, the pool opens only after this command " +
		"has erased that.\n\n" +
		"While the node is stopped, a new file system destroys the pool. So does \"Wipe Disk\", unless the pool " +
		"has a partition, and began with at least 32 GiB.\n\n" +
		"A pool from a release before 0.3.0 has no partition. A new partition table can overwrite its last 20 " +
		"KiB, so scrub its volumes after the repair."
}

func (cmd poolRepairCmd) Run(e *env) error {
	if info, err := os.Stat(cmd.Path); err == nil && info.IsDir() {
		return fmt.Errorf("%s is a directory: name the block device of a pool", cmd.Path)
	}
	var refusal, err error
	path, isChanged := cmd.Path, false
	agree := func(foreign string) error {
		refusal = cmd.confirm(e, foreign)
		return refusal
	}
	if c, unknown := config.Load(e.Config); unknown == nil { // Only a node has copies of encrypted pools' headers.
		path, isChanged, err = luks.NewMachine(c.State).RepairPool(e.ctx, path, agree)
	}
	if err == nil {
		err = replica.EraseForeignData(path, func(foreign string) error {
			isChanged = true
			return agree(foreign)
		})
	}
	switch {
	case refusal != nil:
		return refusal
	case err != nil:
		return fmt.Errorf("%s cannot be repaired: %w", cmd.Path, err)
	case !isChanged:
		return e.done("No other program has data on %s, so nothing was changed.", cmd.Path)
	}
	return e.done("%s belongs to its pool again, and the node does the rest. Check the pool's volumes with "+
		"pmsapp volume scrub.", cmd.Path)
}

func (cmd poolRepairCmd) confirm(e *env, foreign string) error {
	text := fmt.Sprintf("Another program has written %s onto %s. The repair erases that, with all that it holds.",
		foreign, cmd.Path)
	if !e.Yes && e.promptTerminal() == nil {
		return fmt.Errorf("%s If nobody needs it, use --yes", text)
	}
	return e.confirm("Erase it for good?", func() (string, error) { return text, nil })
}
