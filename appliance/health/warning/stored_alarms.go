package warning

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// Releases before 0.3.0 represent a warning only by its kind and its text. This file parses the texts that such
// releases have stored. The reasoning is in appliance/monitor/notify/DESIGN.md.

// storedKeyPattern is the regular expression with which releases before 0.3.0 extract the key of an alarm from its
// text. It has two bugs, which must be kept for compatibility: it cuts the name of a schedule off at "_", and for a
// pool with a space in its path it extracts the pool's node instead of the pool.
var storedKeyPattern = regexp.MustCompile(`\bvolume [A-Za-z0-9](?:[A-Za-z0-9._-]*[A-Za-z0-9_])?|` +
	`\b(?:receiver|node|schedule) [A-Za-z0-9][A-Za-z0-9-]*|\bpool \S+ of node [A-Za-z0-9][A-Za-z0-9-]*`)

// olderAlarm returns an alarm with the key under which releases before 0.3.0 would store a warning. It derives the key
// from the warning's subject and arguments, because this release may word the text differently.
func olderAlarm(w Warning) catalog.Alarm {
	words := w.Subject.String()
	switch a := w.Args.(type) {
	case Packets:
		words = "node " + a.Ways[0].From
	case Leftover:
		words = "node " + w.Subject.Node
	case MissedSnapshot:
		words = "schedule " + a.Schedule
	// In the texts of these kinds, storedKeyPattern matches words that are not names.
	case Election:
		words = "node leads"
	case AddressFault:
		words = textIf(a.Cause == AddressUnbound, "node has", words)
	case TooManySnapshots:
		words = textIf(w.Subject.Type == OfCluster, "schedule set", words)
	case KeyState:
		words = textIf(len(a.WaitsFor) > 0, "node remove", textIf(len(a.Reused) > 0, "node of", ""))
	case NFSGap:
		words = textIf(a.Cause == NFSNowhere, "node listens", "")
	}
	return catalog.Alarm{Kind: string(w.Kind), Subject: storedKeyPattern.FindString(words)}
}

// pairWithOlder matches warnings with alarms that are stored under a legacy key (see olderAlarm), and works out the
// severity of alarms that were stored without one.
// If two warnings map to the same legacy key, only the first gets it, and the second keeps its key in the new format.
func pairWithOlder(pairs []WarningAlarm, alarms map[string]catalog.Alarm) {
	taken := map[string]bool{}
	for i := range pairs {
		p := &pairs[i]
		if p.Has == nil {
			older := olderAlarm(p.Warning)
			a, exists := alarms[older.Key()]
			if !taken[older.Key()] && (!exists || isAbout(a.Text, p.Warning)) {
				taken[older.Key()] = true
				if exists {
					p.Has = &a
				}
			}
		}
		if p.Has != nil && p.Has.Severity == 0 {
			p.Notified = severityOfOlder(*p.Has, p.Severity)
		}
	}
}

// isAbout tells whether the text of a stored alarm describes the warning w. The legacy key alone does not prove that,
// because several warnings can map to the same key.
func isAbout(text string, w Warning) bool {
	names := func(thing string) bool { return strings.Contains(text, thing+" ") || strings.Contains(text, thing+":") }
	switch a := w.Args.(type) {
	case MissedSnapshot:
		return names("schedule "+a.Schedule) && names(w.Subject.String()) &&
			strings.Contains(text, " left out ") == (w.Subject.Type == OfVolume)
	case Leftover:
		return strings.Contains(text, w.Subject.String()+",")
	case UPSFault:
		return a.Cause == "" || upsLogin.MatchString(text) == (a.Cause == UPSLogin)
	case Packets:
		to := "node " + a.Ways[0].To
		return (names(to) || strings.Contains(text, to+",")) &&
			strings.Contains(text, "network for replicas") == (a.Network == "replicas") &&
			strings.Contains(text, "network for hosts") == (a.Network == "hosts")
	case ResyncLimit:
		return strings.Contains(text, "paused") == a.Paused
	}
	if w.Subject.Type == OfPool || w.Subject.Type == OfSchedule {
		return names(w.Subject.String())
	}
	return true
}

var (
	firstPool = regexp.MustCompile(`^pool (.+?) of node ([^ :]+)[ :]`)
	upsLogin  = regexp.MustCompile(`^node \S+: the UPS \S+: `)
	inSync    = regexp.MustCompile(`\bhas (\d+) of \d+ replicas in sync`)
)

// subjectOfOlder parses the subject of a warning from its text and its legacy key, which is all that releases before
// 0.3.0 provide.
func subjectOfOlder(key, text string) Subject {
	if m := firstPool.FindStringSubmatch(text); m != nil {
		return Pool(m[1], m[2])
	}
	if kind, name, ok := strings.Cut(key, " "); ok {
		return Subject{Type: Type(kind), Name: name}
	}
	return Cluster()
}

// severityOfOlder returns the severity of an alarm that was stored without one. For three kinds it is parsed from the
// text, as the older releases do. For the other kinds it returns the parameter present, the warning's current severity.
// The warning then does not look worse than its alarm, so no second notification is sent.
func severityOfOlder(a catalog.Alarm, present int) int {
	switch Kind(a.Kind) {
	case StateDisk.Kind:
		if strings.Contains(a.Text, "almost full") {
			return 1
		}
		return max(present, 2)
	case VolumeWaits.Kind:
		return severityIf(!strings.Contains(a.Text, "will wait"))
	case ReplicaMissing.Kind:
		if m := inSync.FindStringSubmatch(a.Text); m != nil {
			n, _ := strconv.Atoi(m[1])
			return severityOfMissing(Copies{InSync: n})
		}
	}
	return present
}
