package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
	"github.com/pmsapp/pmsapp/systemtest/bench/measure"
)

const (
	blockSize, mib = 4096, 1 << 20
	// A file has from one to maxBlocks blocks.
	maxBlocks   = 4
	fullPercent = 85
	directories = 256
	// depth is how many calls for small files are under way.
	depth = 128
)

// store is a share of small files, like a mail store. As under a schedule, it always keeps its newest snapshot.
type store struct {
	name        string
	size        int64
	admin       *api.Client
	client      *nfsclient.Client
	random      *rand.Rand
	content     []byte
	directories []nfs3.Handle
	snapshot    string // the name of the newest one
}

func newStore(cluster *local.Cluster, name string) *store {
	used := int64(*fileCount) * (1 + maxBlocks) * blockSize / 2
	s := &store{
		name:    name,
		size:    used * 100 / fullPercent / mib * mib,
		admin:   cluster.Client(),
		client:  nfsclient.New(nfsclient.Dial(cluster.Nodes[0].Config.Address.NFS)),
		random:  rand.New(rand.NewPCG(1, 1)),
		content: make([]byte, mib),
	}
	rand.NewChaCha8([32]byte{}).Read(s.content)

	return s
}

// fill creates the share with all its files.
func (s *store) fill(ctx context.Context) error {
	_, err := s.admin.CreateShare(ctx, api.NewVolume{Name: s.name, Size: s.size, Replicas: 1, OverSubscribe: true})
	if err != nil {
		return err
	}
	if _, err := s.admin.SetShareRule(ctx, s.name,
		api.NewShareRule{Client: "127.0.0.0/8", Squash: "none", Secure: new(false)}); err != nil {
		return err
	}

	var root nfs3.Handle
	err = local.Wait(ctx, "the share to be mounted", local.Timeout, func(ctx context.Context) (_ bool, err error) {
		root, _, err = s.client.Mount(ctx, "/"+s.name)
		return err == nil, err
	})
	if err != nil {
		return err
	}

	for i := range directories {
		made, err := s.client.Mkdir(ctx, root, fmt.Sprint(i), nfs3.SetAttr{})
		if err != nil {
			return err
		}
		s.directories = append(s.directories, made.File)
	}

	return s.writeFiles(ctx, s.random.Perm(*fileCount), false)
}

// age replaces all files in a random order, and makes a snapshot after each tenth.
func (s *store) age(ctx context.Context) error {
	if _, err := s.renewSnapshot(ctx); err != nil {
		return err
	}

	var tried, failed int
	var rates, times []float64

	for range *turnovers {
		for files := range slices.Chunk(s.random.Perm(*fileCount), *fileCount/10) {
			began := time.Now()
			if err := s.writeFiles(ctx, files, true); err != nil {
				return err
			}
			rate := float64(len(files)) / time.Since(began).Seconds()

			tried++
			seconds, err := s.renewSnapshot(ctx)
			fmt.Printf("  tenth %d: %.0f files per second, and %.2f s for the snapshot\n", tried, rate, seconds)
			rates, times = append(rates, rate), append(times, seconds)
			if err != nil {
				failed++
				fmt.Println("  it has failed:", err)
			}
		}
	}

	fmt.Printf("%d files in %d MiB: %d of %d snapshots failed (target: 0)\n", *fileCount, s.size/mib, failed, tried)

	// The first tenth still fits into space that was never used.
	fmt.Printf("under steady churn, relative to the first tenth: %.2f x the rate, and %.2f x the time of a snapshot\n",
		measure.Median(rates[tried/2:])/rates[0], measure.Median(times[tried/2:])/times[0])

	return nil
}

// writeFiles gives the files with some numbers a new size and content. If they exist, each is removed first.
func (s *store) writeFiles(ctx context.Context, numbers []int, exist bool) error {
	seed := s.random.Uint64()

	return inParallel(len(numbers), depth, func(i int) error {
		number := numbers[i]
		where := nfs3.DirOp{Dir: s.directories[number%directories], Name: fmt.Sprintf("%010d.mail.example", number)}
		if exist {
			if _, err := s.client.Remove(ctx, where.Dir, where.Name); err != nil {
				return err
			}
		}

		made, err := s.client.Create(ctx, nfs3.CreateArgs{Where: where, How: nfs3.Guarded})
		if err != nil {
			return err
		}

		blocks := 1 + rand.NewPCG(seed, uint64(number)).Uint64()%maxBlocks
		_, err = s.client.Write(ctx, made.File, 0, s.content[:blocks*blockSize], nfs3.FileSync)

		return err
	})
}

// renewSnapshot makes a snapshot, and deletes the one before it. It returns the seconds that the first step has taken.
func (s *store) renewSnapshot(ctx context.Context) (float64, error) {
	name, former := fmt.Sprint("s", s.random.Uint32()), s.snapshot

	began := time.Now()
	_, err := s.admin.CreateSnapshots(ctx, api.NewSnapshot{Volumes: []string{s.name}, Name: name})
	seconds := time.Since(began).Seconds()
	if err != nil {
		return seconds, err
	}

	s.snapshot = name
	if former != "" {
		err = s.admin.DeleteSnapshot(ctx, s.name, former)
	}

	return seconds, err
}

// replacementRate replaces some files. All rounds together replace an eighth, which fits into the space that the new
// share has never used. A round takes more than the share zeroes in advance.
func (s *store) replacementRate(ctx context.Context) (float64, error) {
	files := s.random.Perm(*fileCount)[:*fileCount/8 / *rounds]

	began := time.Now()
	err := s.writeFiles(ctx, files, true)

	return float64(len(files)) / time.Since(began).Seconds(), err
}

// largeFileRate writes a hundredth of the share into one file, and removes that.
func (s *store) largeFileRate(ctx context.Context) (float64, error) {
	where := nfs3.DirOp{Dir: s.directories[0], Name: "large"}
	made, err := s.client.Create(ctx, nfs3.CreateArgs{Where: where, How: nfs3.Guarded})
	if err != nil {
		return 0, err
	}

	writes, began := int(s.size/100/mib), time.Now()
	err = inParallel(writes, 4, func(i int) error {
		_, err := s.client.Write(ctx, made.File, uint64(i)*mib, s.content, nfs3.FileSync)
		return err
	})
	if err != nil {
		return 0, err
	}

	rate := float64(writes) / time.Since(began).Seconds()
	_, err = s.client.Remove(ctx, where.Dir, where.Name)

	return rate, err
}

// inParallel has some workers call a function with each number below n.
func inParallel(n, workers int, do func(i int) error) error {
	errs := make([]error, workers)

	var all sync.WaitGroup
	for worker := range workers {
		all.Go(func() {
			for i := worker; i < n && errs[worker] == nil; i += workers {
				errs[worker] = do(i)
			}
		})
	}
	all.Wait()

	return errors.Join(errs...)
}
