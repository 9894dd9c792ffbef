package event

// MayMerge tells whether an event may share its log entry with similar events about other volumes
// ("Waves" in appliance/base/events/DESIGN.md). These are the events that one cause, such as the restart of a node,
// raises for all volumes. An event that tells of lost or corrupt data never may.
func (e Event) MayMerge() bool {
	a := e.Args
	if e.Volume.IsZero() || len(a.Snapshots)+len(a.Damaged) > 0 || a.Repaired+a.Unreadable+a.Differing > 0 {
		return false
	}

	mayMerge := RowOf(e.Kind).MayMerge
	return mayMerge != nil && mayMerge(a)
}

// always is the Row.MayMerge of a kind whose events may merge in all its cases.
func always(Args) bool { return true }

// MoreVolumesText returns the end of the text of an entry that stands for events about several volumes, or "".
func (a Args) MoreVolumesText() string {
	return when(len(a.MoreVolumes) > 0, " (likewise for "+count(int64(len(a.MoreVolumes)), "more volume")+": "+
		firstNames(a.MoreVolumes)+")")
}
