package recovery

import (
	"errors"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
)

func TestAdoptedVolumeKeepsItsLogicalBlock(t *testing.T) {
	for _, c := range []struct {
		recorded, asked, want int
		err                   error
	}{
		{4096, 0, 4096, nil}, {512, 512, 512, nil}, {0, 4096, 4096, nil},
		{4096, 512, 0, api.ErrConflict}, {0, 0, 0, api.ErrInvalid},
	} {
		if got, err := logicalBlockOf(c.recorded, c.asked); got != c.want || !errors.Is(err, c.err) {
			t.Errorf("expected %+v, got %d and %v", c, got, err)
		}
	}
}
