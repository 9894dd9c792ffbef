// Command pictures makes the manual's pictures of the web interface, with three daemons, some volumes, a host at work
// and a browser. Look at the pictures before you commit them. It needs root, for its disks and for a network of its
// own.
//
//	make build && go run ./systemtest/rig/pictures docs/pictures
package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/local"
	"github.com/pmsapp/pmsapp/appliance/targets"
	"github.com/pmsapp/pmsapp/replication/initiator"
)

// prepare gives each node a disk for its pool, which is partly full, and runs the rest of the command.
const prepare = `ip link set lo up
mount -t tmpfs none "$0"
for node in node1 node2; do
	disk=$0/disk-$node
	mkdir -p "$disk" "$0/$node/pool"
	truncate -s 2T "$disk.img"
	mkfs.ext4 -q -T largefile4 "$disk.img"
	mount -o loop "$disk.img" "$disk"
	fallocate -l 600G "$disk/full"
	mkdir "$disk/pool"
	mount --bind "$disk/pool" "$0/$node/pool"
done
exec "$@"`

const (
	nodes   = "/srv"            // the directory of the nodes, in a mount namespace of their own
	working = 150 * time.Second // how long the host works, so that the charts show something
	host    = "iqn.1998-01.com.vmware:esx1"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "pictures:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	switch len(os.Args) {
	case 2: // this process starts the other one in the namespaces
		dir, err := filepath.Abs(os.Args[1])
		if err != nil {
			return err
		}
		binary, err := filepath.Abs("bin/pmsapp")
		if err != nil {
			return err
		}
		cmd := exec.CommandContext(ctx, "unshare", append([]string{"--net", "--mount", "sh", "-ec", prepare, nodes},
			os.Args[0], dir, binary)...)
		cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
		return cmd.Run()
	case 3: // this is the process in the namespaces
		return take(ctx, os.Args[1], os.Args[2])
	}
	return errors.New("usage: pictures DIRECTORY")
}

func take(ctx context.Context, dir, binary string) error {
	c, err := local.New(local.Config{Binary: binary, Dir: nodes, Nodes: 3, Witness: true,
		Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		return err
	}
	defer c.Close()
	if err := c.Form(ctx); err != nil {
		return err
	}
	for _, v := range []api.NewVolume{{Name: "datastore1", Size: 500 << 30}, {Name: "datastore2", Size: 300 << 30},
		{Name: "mail", Size: 80 << 30}} {
		v.Replicas, v.Export = 2, &api.NewExport{Initiators: []string{host}}
		if _, err := c.Client().CreateVolume(ctx, v); err != nil {
			return err
		}
	}
	disk, err := initiator.OpenDisk(ctx, initiator.DiskConfig{Initiator: host, Target: targets.TargetName("datastore1"),
		Portals: []string{c.Nodes[0].Config.Address.Portal, c.Nodes[1].Config.Address.Portal}, LUN: targets.DefaultLUN,
		Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		return err
	}
	defer disk.Close()
	token, err := os.ReadFile(c.TokenFile())
	if err != nil {
		return err
	}
	return browse(ctx, "https://"+c.Nodes[0].Config.Address.API, strings.TrimSpace(string(token)), dir, disk)
}

// browse opens the page, lets the host work while the charts grow, and takes the pictures.
func browse(ctx context.Context, url, token, dir string, disk *initiator.Disk) error {
	ctx, end := chromedp.NewExecAllocator(ctx, append(chromedp.DefaultExecAllocatorOptions[:], chromedp.NoSandbox,
		chromedp.IgnoreCertErrors)...)
	defer end()
	ctx, end = chromedp.NewContext(ctx)
	defer end()
	login := fmt.Sprintf(`fetch('/session', {method: 'POST', body: JSON.stringify({token: %q})}).then(r => r.ok)`, token)
	if err := chromedp.Do(ctx, chromedp.Navigate(url)); err != nil {
		return fmt.Errorf("starting the browser (Debian package chromium): %w", err)
	}
	if ok, err := chromedp.Run(ctx, chromedp.Evaluate[bool](login, chromedp.EvalAwaitPromise)); err != nil || !ok {
		return errors.Join(errors.New("the page does not let the admin token in"), err)
	}
	if err := chromedp.Do(ctx, chromedp.Navigate(url), chromedp.EmulateViewport(1280, 900)); err != nil {
		return err
	}
	if err := work(ctx, disk, working); err != nil {
		return err
	}
	for _, p := range []struct {
		name, scheme  string
		width, height int64
	}{{"overview", "light", 1180, 0}, {"phone", "dark", 390, 760}} {
		scheme := emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{
			{Name: "prefers-color-scheme", Value: p.scheme}}}
		if err := chromedp.Do(ctx, chromedp.EmulateViewport(p.width, max(p.height, 600)),
			chromedp.Func(func(ctx context.Context, t *chromedp.Target) error {
				_, err := cdp.Call(ctx, t, emulation.SetEmulatedMedia, scheme)
				return err
			})); err != nil {
			return err
		}
		picture := chromedp.CaptureScreenshot()
		if p.height == 0 {
			picture = chromedp.FullScreenshot(100)
		}
		png, err := chromedp.Run(ctx, picture)
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, p.name+".png"), png, 0o644)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// work reads and writes like guests do, at a varying rate.
func work(ctx context.Context, disk *initiator.Disk, lasting time.Duration) error {
	block := make([]byte, 64<<10)
	most := 50.0 // operations per second
	for end := time.Now().Add(lasting); time.Now().Before(end); {
		most = min(max(10, most*(0.9+0.2*rand.Float64())), 200)
		at := rand.Int64N(1<<30/int64(len(block))) * int64(len(block))
		do := disk.ReadAt
		if rand.IntN(3) == 0 {
			do = disk.WriteAt
		}
		if err := do(ctx, block[:4096<<rand.IntN(5)], at); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(time.Duration(float64(time.Second) / most)):
		}
	}
	return nil
}
