package targets

// WriteConflict is a volume that several Windows hosts have mounted without reservations.
type WriteConflict struct {
	Volume  string
	Writers []string // the initiators that write
	Refused []string // the initiators whose writes are refused
}

// WriteConflicts returns the conflicts of the volumes that this node serves, in no particular order.
func (r *Registry) WriteConflicts() (all []WriteConflict) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, u := range r.units {
		if writers, refused := u.lu.WindowsWriters(); u.lu.Serving() && (len(writers) > 1 || len(refused) > 0) {
			all = append(all, WriteConflict{u.Name, writers, refused})
		}
	}
	return all
}
