package soak

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"
)

// compareReplicas stops the cluster and compares the files of the replicas byte by byte. Replicas on devices have no
// files, so a scrub compares them.
func (s *soak) compareReplicas(ctx context.Context) error {
	st, err := s.waitInSync(ctx)
	if err != nil {
		return err
	}
	v := st.Volumes[0]
	if s.onDevice() {
		x, err := s.scrub(ctx)
		if err == nil && (x.Mended != 0 || x.Unreadable != 0 || x.Differing != 0) {
			err = fmt.Errorf("REPLICAS DIFFER, or cannot be read: %+v", x)
		}
		return err
	}
	if err := s.cluster.Client().ShutdownCluster(ctx); err != nil {
		return fmt.Errorf("stopping the cluster: %w", err)
	}
	until := time.Now().Add(30 * time.Second)
	for _, n := range s.cluster.Nodes {
		for n.Running() {
			if time.Now().After(until) {
				return fmt.Errorf("%s does not end", n.Name)
			}
			time.Sleep(20 * time.Millisecond)
		}
	}
	var files []string
	for _, r := range v.Replicas {
		files = append(files, filepath.Join(r.Pool, "replicas", v.ID, "data"))
	}
	for _, f := range files[1:] {
		if err := compareFiles(files[0], f, v.Size); err != nil {
			return err
		}
	}
	s.logf("the %d replicas are the same, byte by byte", len(files))
	return nil
}

// compareFiles compares the first size bytes. The checksum logs behind them differ.
func compareFiles(a, b string, size int64) error {
	f, err := os.Open(a)
	if err != nil {
		return err
	}
	defer f.Close()
	g, err := os.Open(b)
	if err != nil {
		return err
	}
	defer g.Close()
	x, y := make([]byte, 1<<20), make([]byte, 1<<20)
	for off := int64(0); ; {
		n, errA := io.ReadFull(io.LimitReader(f, size-off), x)
		m, errB := io.ReadFull(io.LimitReader(g, size-off), y)
		if !bytes.Equal(x[:n], y[:m]) {
			return fmt.Errorf("REPLICAS DIFFER: %s and %s within %d bytes from %d on", a, b, max(n, m), off)
		}
		off += int64(n)
		switch {
		case errors.Is(errA, io.EOF) || errors.Is(errA, io.ErrUnexpectedEOF):
			return nil
		case errA != nil || errB != nil:
			return errors.Join(errA, errB)
		}
	}
}
