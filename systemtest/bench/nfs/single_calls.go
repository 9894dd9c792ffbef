package main

import (
	"context"
	"fmt"
	"time"

	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/systemtest/bench/measure"
)

const (
	singleCallsCase = "single-calls"
	filesPerRound   = 200
	smallFileSize   = 3000 // in bytes; like most files, it ends within a block
)

// singleCall is one of the calls in the life of a small file.
type singleCall struct {
	name string
	do   func(ctx context.Context, s *side, f *smallFile) error
}

type smallFile struct {
	name   string
	handle nfs3.Handle
}

func singleCalls() []singleCall {
	content := fmt.Appendf(nil, "%*d", smallFileSize, 1)

	return []singleCall{
		{"CREATE", func(ctx context.Context, s *side, f *smallFile) error {
			made, err := s.client.Create(ctx, nfs3.CreateArgs{Where: nfs3.DirOp{Dir: s.root, Name: f.name},
				How: nfs3.Guarded})
			f.handle = made.File

			return err
		}},
		{"WRITE", func(ctx context.Context, s *side, f *smallFile) error {
			_, err := s.client.Write(ctx, f.handle, 0, content, nfs3.FileSync)
			return err
		}},
		{"LOOKUP", func(ctx context.Context, s *side, f *smallFile) error {
			_, err := s.client.Lookup(ctx, s.root, f.name)
			return err
		}},
		{"READ", func(ctx context.Context, s *side, f *smallFile) error {
			_, err := s.client.Read(ctx, f.handle, 0, smallFileSize)
			return err
		}},
		{"REMOVE", func(ctx context.Context, s *side, f *smallFile) error {
			_, err := s.client.Remove(ctx, s.root, f.name)
			return err
		}},
	}
}

// compareSingleCalls makes, reads and removes small files with one call at a time, on all sides in turn. It prints the
// time of each kind of call, and its ratio to that of the first side.
func compareSingleCalls(ctx context.Context, sides []*side) error {
	calls := singleCalls()
	times := make([]map[string][]float64, len(sides)) // in microseconds, by the name of the call
	for i := range times {
		times[i] = map[string][]float64{}
	}

	for round := range *rounds {
		for _, i := range measure.Order(round, len(sides)) {
			files := make([]smallFile, filesPerRound)
			for n := range files {
				files[n].name = fmt.Sprint("small", n)
			}

			for _, call := range calls {
				took, err := call.timeEach(ctx, sides[i], files)
				if err != nil {
					return fmt.Errorf("%s on %s: %w", call.name, sides[i].name, err)
				}

				times[i][call.name] = append(times[i][call.name], took.Seconds()*1e6)
			}
		}
	}

	for _, call := range calls {
		fmt.Printf("%s, one at a time\n", call.name)

		for i, s := range sides {
			fmt.Printf("  %-20s %5.0f µs, time: %v\n", s.name, measure.Median(times[i][call.name]),
				measure.Compare(times[i][call.name], times[0][call.name]))
		}
	}

	return nil
}

// timeEach makes the call for each file, and returns the mean time.
func (c singleCall) timeEach(ctx context.Context, s *side, files []smallFile) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, runTimeout)
	defer cancel()

	began := time.Now()
	for i := range files {
		if err := c.do(ctx, s, &files[i]); err != nil {
			return 0, err
		}
	}

	return time.Since(began) / time.Duration(len(files)), nil
}
