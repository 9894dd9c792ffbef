package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/replication/initiator"
)

// guest is a virtual machine with one disk.
type guest struct {
	name string
	gib  int64
	// Its requests per second: all day, in addition while people work, and in addition during its job at night.
	always, working, nightly float64

	volume api.Volume
	disk   *initiator.Disk
	random *rand.Rand
	mood   float64 // drifts around 0, and makes the guest busier or calmer
}

// office has the guests of a small company, on two Proxmox hosts.
type office []*guest

// openOffice creates the guests' disks and a share, and lets the hosts log in. The office has to be closed even after
// an error.
func openOffice(ctx context.Context, c *local.Cluster) (office, error) {
	o := office{{name: "dc1", gib: 60, always: 8, working: 14}, {name: "mail", gib: 250, always: 30, working: 130},
		{name: "wiki", gib: 20, always: 2, working: 12}, {name: "terminal", gib: 160, always: 6, working: 170},
		{name: "erp", gib: 400, always: 20, working: 320, nightly: 260},
		{name: "gitlab", gib: 200, always: 10, working: 80}, {name: "monitoring", gib: 50, always: 36},
		{name: "phones", gib: 16, always: 2, working: 5}, {name: "shop", gib: 80, always: 18, working: 25}}
	for i, g := range o {
		name, host := fmt.Sprintf("pms-vm-%d-disk-0", 100+i), fmt.Sprintf("iqn.1993-08.org.debian:01:pve%d", i%2+1)
		var err error
		g.random = rand.New(rand.NewPCG(1, uint64(i)))
		if g.volume, err = c.Client().CreateVolume(ctx, api.NewVolume{Name: name, Size: g.gib << 30, Replicas: 2,
			Labels: map[string]string{api.GuestLabel: fmt.Sprintf("%d (%s)", 100+i, g.name)},
			Export: &api.NewExport{Initiators: []string{host}, Addresses: []string{"127.0.0.0/8"}}}); err != nil {
			return o, err
		}
		if err := c.Client().SetGuest(ctx, api.Guest{Prefix: "pms-", ID: fmt.Sprint(100 + i), Type: "qemu",
			Name: g.name, Config: "name: " + g.name + "\n",
			Disks: []api.GuestDisk{{Key: "scsi0", Volume: name}}}); err != nil {
			return o, err
		}
		if g.disk, err = initiator.OpenDisk(ctx, initiator.DiskConfig{Initiator: host, Portals: []string{c.Virtual},
			Target: targets.TargetName(name), LUN: targets.DefaultLUN,
			Log: slog.New(slog.DiscardHandler)}); err != nil {
			return o, err
		}
	}
	_, err := c.Client().CreateShare(ctx, api.NewVolume{Name: "documents", Size: 1500 << 30, Replicas: 2, Class: "hdd"})
	return o, err
}

func (o office) close() {
	for _, g := range o {
		if g.disk != nil {
			g.disk.Close()
		}
	}
}

// delegateToHosts has each disk served by the node that is co-located with its host.
func (o office) delegateToHosts(ctx context.Context, c *local.Cluster) error {
	for i, g := range o {
		if _, err := c.Client().SetServer(ctx, g.volume.Name, c.Nodes[i%2].Name); err != nil {
			return err
		}
	}
	return nil
}

// addSchedulesAndAlerts adds hourly snapshots, and a tested receiver that takes messages until ctx ends.
func addSchedulesAndAlerts(ctx context.Context, c *local.Cluster) error {
	chat := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	context.AfterFunc(ctx, chat.Close)
	ops := api.NewReceiver{Name: "ops", Form: "ntfy", URL: chat.URL + "/storage", Weekly: true}
	if _, err := c.Client().AddReceiver(ctx, ops); err != nil {
		return err
	}
	_, err := c.Client().CreateSchedule(ctx, api.NewSchedule{Name: "hourly", Volumes: []string{"*"},
		Seconds: new(uint64(3600)), KeepHourly: new(uint64(24))})
	return errors.Join(err, c.Client().TestReceiver(ctx, ops.Name))
}

// backUp adds a repository, and has a schedule back up everything to it.
func backUp(ctx context.Context, c *local.Cluster) error {
	added, err := c.Client().AddRepository(ctx, api.NewRepository{Name: "nas", Address: nodes + "/nas",
		Node: c.Nodes[0].Name})
	if err != nil {
		return err
	}
	if _, err := c.Client().ConfirmSheet(ctx, added.Name, added.Sheet.Passphrase); err != nil {
		return err
	}
	nightly := api.NewSchedule{Name: "nightly", Volumes: []string{"*"}, BackupTo: added.Name,
		Seconds: new(uint64(24 * 3600)), KeepDaily: new(uint64(14))}
	if _, err := c.Client().CreateSchedule(ctx, nightly); err != nil {
		return err
	}
	if _, err := c.Client().RunSchedule(ctx, nightly.Name); err != nil {
		return err
	}
	_, err = c.WaitStatus(ctx, "a backup", 3*time.Minute, func(s api.Status) bool {
		return s.Backups != nil && !s.Backups.Repositories[0].LastRun.IsZero()
	})
	return err
}

// request is a read or a write, and how long it took.
type request struct {
	write bool
	bytes int
	took  time.Duration
}

// work lets all guests do what they do at an hour of the day, for some time. It returns the requests of each.
func (o office) work(ctx context.Context, hour float64, lasting time.Duration) ([][]request, error) {
	done, errs := make([][]request, len(o)), make([]error, len(o))
	var all sync.WaitGroup
	for i, g := range o {
		all.Go(func() { done[i], errs[i] = g.work(ctx, hour, lasting) })
	}
	all.Wait()
	return done, errors.Join(errs...)
}

func (g *guest) work(ctx context.Context, hour float64, lasting time.Duration) (done []request, err error) {
	around := func(middle, hours float64) float64 { return math.Exp(-math.Pow(math.Abs(hour-middle)/hours, 3)) }
	g.mood = 0.8*g.mood + 0.12*g.random.NormFloat64()
	night := g.nightly * around(2.5, 0.5)
	rate := (g.always + g.working*(around(10, 2.1)+0.85*around(15, 2.3)) + night) * math.Exp(g.mood)
	n, block, began := int(rate*lasting.Seconds()+g.random.Float64()), make([]byte, 256<<10), time.Now()
	for i := 0; i < n && time.Since(began) < lasting; i++ {
		r, do := request{write: g.random.IntN(10) < 3, bytes: 4096 << g.random.IntN(5)}, g.disk.ReadAt
		if g.random.Float64()*rate < night { // the job reads everything, in large pieces
			r = request{bytes: len(block)}
		}
		if r.write {
			do = g.disk.WriteAt
		}
		sent := time.Now()
		if err := do(ctx, block[:r.bytes], g.random.Int64N(256)<<16); err != nil {
			return nil, err
		}
		r.took = time.Since(sent)
		done = append(done, r)
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(time.Until(began.Add(lasting * time.Duration(i+1) / time.Duration(n)))):
		}
	}
	return done, nil
}
