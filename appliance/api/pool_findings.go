package api

// These are the values of PoolFinding.Kind.
const (
	FindingNotAtBoot      = "not-at-boot"
	FindingInactive       = "inactive"
	FindingIgnoresFlushes = "ignores-flushes"
)

// PoolFinding is a setting of a node's machine that endangers a pool, or that keeps it closed.
type PoolFinding struct {
	// Kind is "not-at-boot" if the next boot will not bring the pool back, "inactive" if its disks are there but its
	// device is not activated, or "ignores-flushes" if a power cut can lose acknowledged writes.
	Kind    string `json:"kind"`
	Cause   string `json:"cause"`             // names the setting for programs, such as "lvm-filter"
	Summary string `json:"says"`              // what is wrong, as a clause
	Todo    string `json:"todo,omitempty"`    // what to do on that machine, as a clause
	Command string `json:"command,omitempty"` // what to type on that machine; Todo introduces it
}

// Advice returns what to do, with its command.
func (f PoolFinding) Advice() string {
	if f.Command == "" {
		return f.Todo
	}

	return f.Todo + ": " + f.Command
}

// Text says what is wrong, what follows from it, and what to do.
func (f PoolFinding) Text() string {
	text := f.Problem()
	if f.Todo != "" {
		text += "; " + f.Advice()
	}

	return text
}

// Problem says what is wrong, and what follows from it.
func (f PoolFinding) Problem() string {
	switch f.Kind {
	case FindingNotAtBoot:
		return "it will be missing after a reboot, because " + f.Summary
	case FindingIgnoresFlushes:
		return "a power cut can lose its acknowledged writes, because " + f.Summary
	}

	return f.Summary
}

// AllFindings returns the pool's findings, or nil. The field is a pointer so that pools stay comparable.
func (p Pool) AllFindings() []PoolFinding {
	if p.Findings == nil {
		return nil
	}

	return *p.Findings
}

// WithFindings returns a copy of the pool that has these findings.
func (p Pool) WithFindings(findings []PoolFinding) Pool {
	p.Findings = nil
	if len(findings) > 0 {
		p.Findings = &findings
	}

	return p
}
