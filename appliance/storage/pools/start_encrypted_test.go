package pools

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// slowRoot is a Mapper whose service takes a while to start.
type slowRoot struct {
	Mapper
	ready time.Time
}

func (m slowRoot) Mappings() []string           { return nil }
func (m slowRoot) Prepare(string) (bool, error) { return true, nil }

func (m slowRoot) Map(path string) (string, error) {
	time.Sleep(time.Until(m.ready))
	return path, nil
}

// TestSlowRootAtFirstStart: a node that gave up would stop root's service, so that no attempt could be quicker.
func TestSlowRootAtFirstStart(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		d := &disks{ids: map[string]ids.Pool{"/a": ids.NewPool()}, tries: map[string]int{}}
		p := d.pools(dir)
		p.UseMapper(slowRoot{ready: time.Now().Add(10 * probeTimeout)})
		if err := p.OpenAll([]string{"/a"}); err != nil || len(d.Pools()) != 1 {
			t.Error(err, d.Pools())
		}
	})
}
