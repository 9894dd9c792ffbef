package check

import "time"

// Machine describes what a node shares with other programs on its machine.
type Machine struct {
	Memory int64 // how many bytes of memory the node may use; 0: not known
	// Apart is how far the clock may be off, according to the kernel. It is negative if nothing sets the clock.
	Apart time.Duration
	Now   time.Time
}

const (
	leastMemory  = 1 << 30 // in bytes, for a storage node
	leastWitness = 256 << 20
	// clockApart is the difference from which on a warning is worth it: certificates and time stamps depend on the
	// clock.
	clockApart = time.Minute
)

// built is earlier than any build of this program, so a clock that shows an earlier time is wrong.
var built = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

func (f Facts) memory() (out []Finding) {
	m, least := f.Machine, int64(leastMemory)
	if f.Node.Witness {
		least = leastWitness
	}
	if m.Memory > 0 && m.Memory < least {
		out = append(out, found(Warning, "memory", "give the machine, or the service's control group, more",
			"%d MiB may be used, and %d are recommended", m.Memory>>20, least>>20))
	}
	return out
}

func (f Facts) clock() (out []Finding) {
	m := f.Machine
	const set = "systemctl enable --now systemd-timesyncd, or chrony"
	switch {
	case m.Now.Before(built):
		out = append(out, found(Error, "clock", set, "the clock says %s: the nodes' certificates are not valid yet",
			m.Now.Format(time.DateOnly)))
	case m.Apart < 0:
		out = append(out, found(Warning, "clock", set, "nothing sets this machine's clock (NTP)"))
	case m.Apart > clockApart:
		out = append(out, found(Warning, "clock", set, "the clock may be wrong by %v", m.Apart.Round(time.Second)))
	}
	return out
}
