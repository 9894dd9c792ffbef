package guest

import (
	"os"
	"path/filepath"
	"time"
)

const (
	// paced are the flags with which a load leaves the processors to other tests, except while its guest rushes.
	paced = " -pause 50ms -rush /host/rush"
	// rushTime is how long the loads rush before a node dies.
	rushTime = 500 * time.Millisecond
)

// rush makes the paced loads of the cluster's hosts work without pauses until calm is called, so that a fault meets
// requests in flight.
func (c *cluster) rush() (calm func()) {
	c.t.Helper()
	each := func(do func(file string) error) {
		for _, m := range c.hosts {
			if err := do(filepath.Join(m.shared, "rush")); err != nil {
				c.t.Error(err)
			}
		}
	}
	each(func(file string) error { return os.WriteFile(file, nil, 0o644) })
	if len(c.hosts) > 0 {
		<-time.After(rushTime)
	}
	return func() { each(os.Remove) }
}
