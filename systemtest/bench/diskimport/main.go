// Command diskimport measures `volume create --from` with a thin image of 1 TiB: its rate relative to qemu-img, which
// writes straight to a LUN, the bytes that it sends and allocates, and its memory. It also compares `volume download`
// with qemu-img. `make bench-import` runs it.
package main

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
)

const (
	imageSize = 1 << 40
	runSize   = 16 << 20 // the data lies in runs of this size, which are spread evenly over the image
)

// overSubscribe lets a volume be much larger than the pools.
const overSubscribe = "--over-subscribe"

var (
	binary  = flag.String("program", "bin/pmsapp", "the program to measure")
	dataGiB = flag.Int64("data", 1, "how many GiB of the image are data")
	rounds  = flag.Int("rounds", 3, "how often to compare the rate with that of qemu-img")

	onlyDownload = flag.Bool("download", false, "measure only the download")
)

func main() {
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	if err := run(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

// bench is a cluster of two storage nodes and a witness, and the image to import.
type bench struct {
	cluster *local.Cluster
	status  api.Status
	image   string
}

func run(ctx context.Context) error {
	dir, err := os.MkdirTemp("", "pmsapp-bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	b := bench{image: filepath.Join(dir, "image.qcow2")}
	if err := createImage(ctx, b.image); err != nil {
		return err
	}
	program, err := filepath.Abs(*binary)
	if err != nil {
		return err
	}
	b.cluster, err = local.New(local.Config{Binary: program, Dir: filepath.Join(dir, "cluster"), Nodes: 3,
		Witness: true, Network: "127.0.79", Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		return err
	}
	defer b.cluster.Close()
	if err := b.cluster.Form(ctx); err != nil {
		return err
	}
	if b.status, err = b.cluster.Client().Status(ctx, false); err != nil {
		return err
	}

	if *onlyDownload {
		return b.compareDownloads(ctx)
	}

	if err := b.measureCosts(ctx); err != nil {
		return err
	}
	if err := b.compareRates(ctx); err != nil {
		return err
	}
	return b.compareDownloads(ctx)
}

func createImage(ctx context.Context, file string) error {
	if _, err := execute(ctx, "qemu-img", "create", "-f", "qcow2", file, fmt.Sprint(int64(imageSize))); err != nil {
		return err
	}

	runs := *dataGiB << 30 / runSize
	args := []string{"-t", "unsafe", file}
	for i := range runs {
		args = append(args, "-c", fmt.Sprintf("write -P %d %d %d", i%255+1, imageSize/runSize/runs*i*runSize, runSize))
	}
	_, err := execute(ctx, "qemu-io", args...)
	return err
}

// compareRates copies the image in both ways in each round, and prints the median of the ratios.
func (b bench) compareRates(ctx context.Context) error {
	var ratios []float64
	for round := range *rounds {
		imported, converted := fmt.Sprint("imported", round), fmt.Sprint("converted", round)
		if err := b.createVolume(ctx, converted, "--size=1T"); err != nil {
			return err
		}
		lun, err := b.export(ctx, converted)
		if err != nil {
			return err
		}

		began := time.Now()
		_, err = execute(ctx, "qemu-img", "convert", "-n", "--target-is-zero", "-O", "raw", b.image, lun)
		if err != nil {
			return err
		}
		byQEMU := time.Since(began)

		began = time.Now()
		if err := b.createVolume(ctx, imported, "--from="+b.image); err != nil {
			return err
		}
		byImport := time.Since(began)

		fmt.Printf("round %d: qemu-img %.1f s, import %.1f s\n", round+1, byQEMU.Seconds(), byImport.Seconds())
		ratios = append(ratios, byQEMU.Seconds()/byImport.Seconds())
	}

	if len(ratios) > 0 {
		slices.Sort(ratios)
		fmt.Printf("rate relative to qemu-img: %.2f\n", ratios[len(ratios)/2])
	}
	return nil
}

// export exports a volume, and returns the address of its LUN.
func (b bench) export(ctx context.Context, name string) (string, error) {
	err := b.pmsapp(ctx, "lun", "export", name, "--everybody", "--yes")

	return fmt.Sprintf("iscsi://%s/%s/%d", b.status.Virtual, targets.TargetName(name), targets.DefaultLUN), err
}

func (b bench) leader() *local.Node { return b.cluster.Nodes[b.cluster.Index(b.status.Leader)] }

func (b bench) createVolume(ctx context.Context, name, content string) error {
	return b.pmsapp(ctx, "volume", "create", name, content, "--replicas=2", overSubscribe)
}

func (b bench) pmsapp(ctx context.Context, args ...string) error {
	_, err := execute(ctx, *binary, append([]string{"--config", b.leader().File}, args...)...)
	return err
}

func execute(ctx context.Context, name string, args ...string) (*os.ProcessState, error) {
	cmd := exec.CommandContext(ctx, name, args...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("%s: %w: %s", name, err, out)
	}

	return cmd.ProcessState, nil
}
