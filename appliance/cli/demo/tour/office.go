package tour

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/replication/initiator"
)

// guest stands for a virtual machine with one disk.
type guest struct {
	name string
	gib  int64 // the size of its disk; only what is written takes space
	rate int   // its requests per second
}

var guests = []guest{{"demo-mail", 2, 12}, {"demo-erp", 4, 20}, {"demo-wiki", 1, 3}, {"demo-shop", 1, 7}}

// diskPrefix begins the names of the guests' disks, which look like those of a Proxmox storage "demo".
const diskPrefix = "demo-vm-"

// runOffice adds the guests, and lets them work until ctx ends. If the set-up fails, the tour continues with the sample
// data that was created so far.
func (t *Tour) runOffice(ctx context.Context) {
	err := t.openOffice(ctx)
	if err == nil {
		t.cfg.Print("%d simulated guests use disks of their own now, with snapshots and a backup", len(guests))
	} else if ctx.Err() == nil {
		t.cfg.Print("The sample data is incomplete: %v", err)
		t.problem.Store(err.Error())
	}
	t.prepared.Store(true)
}

func (t *Tour) openOffice(ctx context.Context) error {
	for i, g := range guests {
		disk, err := t.addDisk(ctx, i, g)
		if err != nil {
			return fmt.Errorf("adding the disk of %s: %w", g.name, err)
		}
		t.work.Go(func() {
			defer disk.Close()
			t.load.run(ctx, disk, g.rate)
		})
	}
	if err := t.addSchedule(ctx, api.NewSchedule{Name: "demo-hourly", Volumes: []string{"*"},
		Seconds: new(uint64(3600)), KeepLast: new(uint64(3))}); err != nil {
		return fmt.Errorf("making snapshots: %w", err)
	}
	if err := t.backUp(ctx); err != nil {
		return fmt.Errorf("making a backup: %w", err)
	}
	return nil
}

// addDisk creates the disk of a guest, logs in as one of two hosts, and writes the guest's data.
func (t *Tour) addDisk(ctx context.Context, i int, g guest) (*initiator.Disk, error) {
	ctx, cancel := context.WithTimeout(ctx, local.Timeout)
	defer cancel()
	c := t.cfg.Cluster
	name := fmt.Sprintf("%s%d-disk-0", diskPrefix, 100+i)
	host := fmt.Sprintf("iqn.2026-11.app.pmsapp:demo-host%d", i%2+1)
	if _, err := c.Client().CreateVolume(ctx, api.NewVolume{Name: name, Size: g.gib << 30, Replicas: 2,
		Labels: map[string]string{api.GuestLabel: fmt.Sprintf("%d (%s)", 100+i, g.name)},
		Export: &api.NewExport{Initiators: []string{host}, Addresses: []string{"127.0.0.0/8"}}}); err != nil {
		return nil, err
	}
	if err := c.Client().SetGuest(ctx, api.Guest{Prefix: strings.TrimSuffix(diskPrefix, "vm-"), ID: fmt.Sprint(100 + i),
		Type: "qemu", Name: g.name, Config: "name: " + g.name + "\n",
		Disks: []api.GuestDisk{{Key: "scsi0", Volume: name}}}); err != nil {
		return nil, err
	}
	disk, err := initiator.OpenDisk(ctx, initiator.DiskConfig{Initiator: host, Portals: []string{c.Virtual},
		Target: targets.TargetName(name), LUN: targets.DefaultLUN, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		return nil, err
	}
	if err := disk.WriteAt(ctx, randomBytes(loadArea), 0); err != nil {
		disk.Close()
		return nil, err
	}
	return disk, nil
}

// addSchedule creates a schedule, and runs it once.
func (t *Tour) addSchedule(ctx context.Context, s api.NewSchedule) error {
	client := t.cfg.Cluster.Client()
	if _, err := client.CreateSchedule(ctx, s); err != nil {
		return err
	}
	_, err := client.RunSchedule(ctx, s.Name)
	return err
}

// backUp adds a repository, and starts a backup of the guests. The repository is in the directory of the first node,
// so the next demo removes it.
func (t *Tour) backUp(ctx context.Context) error {
	client, node := t.cfg.Cluster.Client(), t.cfg.Cluster.Nodes[0]
	for _, name := range t.cfg.Scratch {
		if _, err := client.SetLabels(ctx, name,
			api.SetLabels{Labels: map[string]string{"backup": "none"}}); err != nil {
			return err
		}
	}
	dir := filepath.Join(filepath.Dir(node.File), "backups")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	added, err := client.AddRepository(ctx, api.NewRepository{Name: "demo-backups", Address: dir, Node: node.Name})
	if err != nil {
		return err
	}
	if added.Sheet == nil {
		return fmt.Errorf("%s has a repository already", dir)
	}
	if _, err := client.ConfirmSheet(ctx, added.Name, added.Sheet.Passphrase); err != nil {
		return err
	}
	return t.addSchedule(ctx, api.NewSchedule{Name: "demo-nightly", Volumes: []string{diskPrefix + "*"},
		BackupTo: added.Name,
		Seconds:  new(uint64(24 * 3600)), KeepDaily: new(uint64(3))})
}
