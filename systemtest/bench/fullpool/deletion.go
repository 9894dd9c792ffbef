package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
	"github.com/pmsapp/pmsapp/systemtest/bench/load"
	"github.com/pmsapp/pmsapp/systemtest/bench/measure"
)

const (
	shareName, imageName = "images", "disk.raw"
	guestSize            = 32 * mib

	// The guest writes for sampleTime between two looks at the pools' use.
	sampleTime = 100 * time.Millisecond
	// A sample counts as part of the deletion if a disk has read at least busyBytes. The guest itself reads nothing.
	busyBytes = mib / 4
	// idleSamples is how many samples show the guest without a deletion, before it and again after it. Together they
	// last longer than any pause of the share's zeroer.
	idleSamples = 50
)

// sample is a short run of the guest.
type sample struct {
	times  []time.Duration // the latency of each write
	ended  time.Time
	isBusy bool  // the deletion was under way
	used   int64 // the use of the fuller pool afterwards, in bytes
}

// deletion is a site with a share, whose image is deleted, and the LUN of another guest.
type deletion struct {
	*site
	guest    *load.Disk
	hasGuest bool // the guest writes while samples are taken
	client   *nfsclient.Client
	root     nfs3.Handle
}

// deletionResult is what one deletion has shown.
type deletionResult struct {
	rate     float64 // in MiB/s
	growth   float64 // the peak growth of the pool's use, in percentage points
	slowdown float64 // the guest's p99, relative to that before and after the deletion
}

// measureDeletion deletes an image that a snapshot holds: in idle pools, and in turn while another guest writes there.
func measureDeletion(ctx context.Context) error {
	var growth float64
	var slowdowns []float64

	side := func(hasGuest bool) func() (float64, error) {
		return func() (float64, error) {
			result, err := deleteInNewSite(ctx, hasGuest)
			growth = max(growth, result.growth)
			if hasGuest {
				slowdowns = append(slowdowns, result.slowdown)
			}

			return result.rate, err
		}
	}

	rates, err := measure.InTurn(*rounds, side(true), side(false))
	if err != nil {
		return err
	}

	rate := measure.Compare(rates[0], rates[1]).Median
	reportAtLeast("rate beside a busy guest, relative to an idle pool", rate, 0.25)
	report("p99 of that guest's writes, relative to no deletion", measure.Median(slowdowns), 2)
	report("peak growth of the pool's use, in percentage points", growth, 5)

	return nil
}

func deleteInNewSite(ctx context.Context, hasGuest bool) (result deletionResult, err error) {
	err = withSite(ctx, *poolMiB*mib, func(s *site) error {
		guest, err := s.newLUN(ctx, "guest", guestSize)
		if err != nil {
			return err
		}
		defer guest.Close()

		if _, err := overwrite(ctx, guest); err != nil {
			return err
		}

		d := &deletion{site: s, guest: guest, hasGuest: hasGuest, client: load.NFSClient(s.Cluster)}
		defer d.client.Close()

		if err := d.mountNewShare(ctx); err != nil {
			return err
		}

		result, err = d.measure(ctx)
		return err
	})

	return result, err
}

func (d *deletion) measure(ctx context.Context) (result deletionResult, err error) {
	size, err := d.writeImage(ctx)
	if err != nil {
		return result, err
	}

	if err := d.snapshot(ctx, shareName); err != nil {
		return result, err
	}

	level, err := d.settledUse(ctx)
	if err != nil {
		return result, err
	}

	_, before, err := d.sampleUntilIdle(ctx)
	if err != nil {
		return result, err
	}

	began, removed := time.Now(), make(chan error, 1)
	go func() {
		_, err := d.client.Remove(ctx, d.root, imageName)
		removed <- err
	}()

	during, after, err := d.sampleUntilIdle(ctx)
	if err := errors.Join(err, <-removed); err != nil {
		return result, err
	}
	if len(during) == 0 {
		return result, errors.New("expected that the image is copied to an undo log, but the disks have read nothing")
	}

	peak := level
	for _, x := range append(during, after...) {
		peak = max(peak, x.used)
	}

	result.rate = float64(size) / mib / during[len(during)-1].ended.Sub(began).Seconds()
	result.growth = d.percent(peak - level)
	fmt.Printf("deletion of %d MiB in a pool that is %.0f %% full: %.1f MiB/s", size/mib, d.percent(level), result.rate)

	if d.hasGuest {
		with, without := p99(during), p99(append(before, after...))
		result.slowdown = float64(with) / float64(without)
		fmt.Printf("; the guest's p99 is %v, else %v", with.Round(time.Microsecond), without.Round(time.Microsecond))
	}
	fmt.Println()

	return result, nil
}

func (d *deletion) mountNewShare(ctx context.Context) error {
	share := api.NewVolume{Name: shareName, Size: d.diskSize, Replicas: replicas, OverSubscribe: true}
	if _, err := d.Client().CreateShare(ctx, share); err != nil {
		return err
	}

	_, err := d.Client().SetShareRule(ctx, shareName,
		api.NewShareRule{Client: "127.0.0.0/8", Squash: "none", Secure: new(false)})
	if err != nil {
		return err
	}

	return local.Wait(ctx, "the share to be mounted", local.Timeout, func(ctx context.Context) (bool, error) {
		d.root, _, err = d.client.Mount(ctx, "/"+shareName)
		return err == nil, err
	})
}

// writeImage makes a file that leaves the pools fullPercent full, and returns its size.
func (d *deletion) writeImage(ctx context.Context) (int64, error) {
	size, err := d.bytesUntilFull(ctx)
	if err != nil {
		return 0, err
	}

	image, err := d.client.Create(ctx,
		nfs3.CreateArgs{Where: nfs3.DirOp{Dir: d.root, Name: imageName}, How: nfs3.Guarded})
	if err != nil {
		return 0, err
	}

	data := make([]byte, mib)
	rand.NewChaCha8([32]byte{}).Read(data)

	for off := int64(0); off < size; {
		written, err := d.client.Write(ctx, image.File, uint64(off), data, nfs3.FileSync)
		if err != nil {
			return 0, err
		}

		off += int64(written.Count)
	}

	return size, nil
}

// sampleUntilIdle lets the guest write until the disks have been idle for idleSamples. It returns these last samples,
// and all before them. REMOVE returns at once, and the share then moves the data to an undo log in the background.
// Only the reads of the disks show for how long.
func (d *deletion) sampleUntilIdle(ctx context.Context) (busy, idle []sample, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Hour)
	defer cancel()

	for len(idle) < idleSamples {
		x, err := d.takeSample(ctx)
		if err != nil {
			return nil, nil, err
		}

		idle = append(idle, x)
		if x.isBusy {
			busy, idle = append(busy, idle...), nil
		}
	}

	return busy, idle, nil
}

func (d *deletion) takeSample(ctx context.Context) (sample, error) {
	before, err := bytesRead(d.disks[0])
	if err != nil {
		return sample{}, err
	}

	times, err := d.runGuest(ctx)
	if err != nil {
		return sample{}, err
	}

	after, err := bytesRead(d.disks[0])
	if err != nil {
		return sample{}, err
	}

	x := sample{times: times, ended: time.Now(), isBusy: after-before >= busyBytes}
	x.used, err = d.used(ctx) // This reads the disks, too, so it must come last.

	return x, err
}

// runGuest lets sampleTime pass, and returns the latencies of the guest's writes meanwhile.
func (d *deletion) runGuest(ctx context.Context) ([]time.Duration, error) {
	if !d.hasGuest {
		return nil, load.SleepUntil(ctx, time.Now().Add(sampleTime))
	}

	result, err := d.guest.Run(ctx, load.Case{Write: true, Bytes: 4096, Depth: 1, Random: true}, sampleTime)

	return result.Times, err
}

// bytesRead returns how much has been read from a disk, as the kernel counts it.
func bytesRead(disk load.LoopDevice) (int64, error) {
	stat, err := os.ReadFile(filepath.Join("/sys/block", filepath.Base(string(disk)), "stat"))
	if err != nil {
		return 0, err
	}

	var reads, merges, sectors int64
	_, err = fmt.Sscan(string(stat), &reads, &merges, &sectors)

	return sectors * 512, err
}

func p99(samples []sample) time.Duration {
	var all measure.Runs
	for _, x := range samples {
		all.Times = append(all.Times, x.times...)
	}

	return all.P99()
}
