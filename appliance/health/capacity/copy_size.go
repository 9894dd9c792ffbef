package capacity

import (
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/placement"
)

// Allocated returns how many bytes a replica of a volume takes, with its snapshots. If no node has measured the volume,
// the result known is false, and the volume's size is returned.
func (s Used) Allocated(v catalog.Volume) (bytes int64, known bool) {
	used, snapshots := s.Of(v)
	if used == nil {
		return v.Size, false
	}
	if snapshots == nil {
		return *used, true
	}

	return *used + *snapshots, true
}

// Data returns how many bytes of a volume are no holes, at most.
func (s Used) Data(st *catalog.State, v catalog.Volume) int64 {
	if used, _ := s.Of(v); used != nil && v.Source == nil {
		return *used
	}

	return s.CopySize(st, v).Full
}

// AllocatedIn returns how many bytes the replica in a pool takes, with its snapshots, or 0 if that is not known.
func (s Used) AllocatedIn(v ids.Volume, pool ids.Pool) int64 {
	takes, _ := s.At(v, pool)

	return takes.Data + takes.Undo
}

// CopySize returns the space that a rebuild or a move of a replica needs: the allocated data and snapshots. Away from
// its source, a clone may also need all that its ancestors have. The result is at most the volume's size, so that old
// snapshots never keep the live data from getting a second copy in a pool that could hold all of it.
func (s Used) CopySize(st *catalog.State, v catalog.Volume) placement.CopySize {
	if v.Restoring != nil { // Most of its data may be still to come.
		return placement.CopySize{Full: v.Size}
	}

	own, _ := s.Allocated(v)
	own = max(own, 1) // Even an empty replica does not fit into a full pool.
	size := placement.CopySize{Full: own, Linked: min(own, v.Size)}
	if v.Source != nil {
		source, _ := st.SnapshotByID(v.Source.Volume, v.Source.Snapshot)
		size.SourcePools = source.CompleteIn
	}

	for source := v.Source; source != nil && size.Full < v.Size; {
		parent, isLive := st.Volumes[source.Volume]
		if !isLive {
			parent = st.Trash[source.Volume].Volume
		}

		shared, known := s.Allocated(parent)
		if !known {
			shared = source.Size
		}
		size.Full += shared
		source = parent.Source
	}
	size.Full = min(size.Full, v.Size)

	return size
}
