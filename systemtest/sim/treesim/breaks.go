package treesim

// Break is a rule that a run breaks on purpose. The model around the share breaks it; the share and the tree are the
// real ones.
type Break string

// These are the breaks.
const (
	BreakNothing   Break = ""
	BreakDurable   Break = "1: the last write that was acknowledged is lost with the leader"
	BreakUnknown   Break = "2: a command whose outcome is unknown is taken for done"
	BreakLate      Break = "8: writes of a former leader reach the disk after the next one has begun"
	BreakConfirm   Break = "11: a former leader's reads are answered"
	BreakZero      Break = "16: zeroing leaves what was there"
	BreakReplies   Break = "once: the catalog forgets who has called"
	BreakCommitted Break = "once: the last command that was acknowledged is lost with the leader"
	BreakCeiling   Break = "times: the ceiling is not committed"
	BreakMarks     Break = "times: marks are not committed"
	BreakOpen      Break = "space: a new leader takes no space back"
	BreakEarly     Break = "data before size: a write is acknowledged before it is there"
	BreakThaw      Break = "snapshots: the share goes on before the volume's content is kept"
	BreakHold      Break = "snapshots: writes go on while the volume's content is kept"
	BreakReturn    Break = "snapshots: the space of the tree is returned before the volume's content is kept"
	BreakFence     Break = "snapshots: a former leader makes one"
)

// Breaks returns all of them.
func Breaks() []Break {
	return []Break{BreakDurable, BreakUnknown, BreakLate, BreakConfirm, BreakZero, BreakReplies, BreakCommitted,
		BreakCeiling,
		BreakMarks, BreakOpen, BreakEarly, BreakThaw, BreakHold, BreakReturn, BreakFence}
}
