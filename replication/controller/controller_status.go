package controller

import "github.com/pmsapp/pmsapp/internal/ids"

// Status returns the present state of the controller and of all volumes. It visits all replicas and snapshots, and
// Core decides nothing meanwhile. So a caller that needs only one volume or the nodes uses VolumeStatus or
// NodeStatuses.
func (r *Controller) Status() Status {
	r.updateFollowerView()
	r.mu.Lock()
	st := r.core.Status()
	st.SlowPools = r.slowPools()
	busy := make([]Mirror, len(st.Volumes))
	for i := range st.Volumes {
		r.addTransferProgress(&st.Volumes[i])
		busy[i] = r.busyMirror(&st.Volumes[i])
	}
	r.mu.Unlock()
	for i, m := range busy {
		addMirrorProgress(&st.Volumes[i], m)
	}
	return st
}

// VolumeStatus returns the entry of one volume in Status.Volumes. It is zero if the controller does not know the
// volume.
func (r *Controller) VolumeStatus(id ids.Volume) (vs VolumeStatus) {
	r.updateFollowerView()
	r.mu.Lock()
	if tv := r.core.byID[id]; tv != nil {
		vs = r.core.volumeStatus(tv)
	}
	r.addTransferProgress(&vs)
	m := r.busyMirror(&vs)
	r.mu.Unlock()
	addMirrorProgress(&vs, m)
	return vs
}

// NodeStatuses returns Status.Nodes.
func (r *Controller) NodeStatuses() []NodeStatus {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.core.nodeStatuses()
}

// addTransferProgress fills in how much is left of the snapshot that is being sent. The caller holds r.mu.
func (r *Controller) addTransferProgress(vs *VolumeStatus) {
	for k := range vs.Missed {
		if x := &vs.Missed[k]; x.now {
			x.Left = r.transferProgress.bytesLeft(vs.Volume)
		}
	}
}

// busyMirror returns the mirror of a volume if it may run a resync or a flatten, and otherwise nil. The caller holds
// r.mu.
func (r *Controller) busyMirror(vs *VolumeStatus) Mirror {
	if h := r.mirrors[vs.Volume]; h != nil && (len(vs.Resyncs) > 0 || vs.Flatten != nil) {
		return h.m
	}
	return nil
}

// addMirrorProgress fills in how far the resync or the flatten of the mirror m has come. The mirror may be nil. The
// caller does not hold Controller.mu.
func addMirrorProgress(vs *VolumeStatus, m Mirror) {
	if m == nil {
		return
	}
	now := m.Status()
	if now.Flatten != nil && vs.Flatten != nil {
		vs.Flatten = now.Flatten
	}
	for k, rs := 0, now.Resync; rs != nil && k < len(vs.Resyncs); k++ {
		if x := &vs.Resyncs[k]; x.Node == rs.Node {
			x.Done, x.Total, x.ETASeconds = rs.Done, rs.Total, int64(rs.ETA)
		}
	}
}
