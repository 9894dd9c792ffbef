package health

import "slices"

// NodesWithRoom names the nodes that may get a new replica of a volume. The leader makes one only where the whole
// volume has room. A node that has just started may not have said yet how much is free; it is named, too.
func (f Facts) NodesWithRoom(v Volume) (nodes []string) {
	fits := func(p Pool) bool {
		return !p.Draining && (p.State == PoolUnknown || p.State == PoolOK && p.Free >= v.Size)
	}
	for _, n := range f.Nodes {
		hasOne := slices.ContainsFunc(v.Replicas, func(r Replica) bool { return r.Node == n.ID })
		if n.State == Alive && !n.Draining && !hasOne && slices.ContainsFunc(n.Pools, fits) {
			nodes = append(nodes, n.Name)
		}
	}
	return nodes
}
