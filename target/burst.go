package target

import (
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/iscsi"
)

// burst names the commands whose headers the reader has got by its last read from the connection.
type burst struct {
	name block.Burst
	fill uint64 // the number of that read: iscsi.Reader.Fills
}

// of returns the name for the command whose header r has just returned.
func (b *burst) of(r *iscsi.Reader) block.Burst {
	if fill := r.Fills(); fill != b.fill {
		*b = burst{block.NewBurst(), fill}
	}
	return b.name
}
