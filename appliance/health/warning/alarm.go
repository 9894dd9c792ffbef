package warning

import (
	"fmt"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// subjectFormat is the printf format of catalog.Alarm.Subject. It encodes the type, name and node of the warning's
// subject, and its ID.Part (FORMATS.md).
const subjectFormat = "%q %q %q %q"

// alarm returns the catalog alarm for an ID, without a text. An overlong subject is truncated, so that the catalog
// accepts it.
func (id ID) alarm() catalog.Alarm {
	s := fmt.Sprintf(subjectFormat, id.Subject.Type, id.Subject.Name, id.Subject.Node, id.Part)
	return catalog.Alarm{Kind: string(id.Kind), Subject: strings.ToValidUTF8(s[:min(len(s), catalog.MaxSubject)], "")}
}

// Since returns when this row's warning about a subject began, or zero if the catalog has no alarm for it. It works
// only for kinds of warnings whose ID.Part is empty.
func (r Row) Since(s Subject, st *catalog.State) time.Time {
	return st.Alarms[ID{Kind: r.Kind, Subject: s}.alarm().Key()].Since
}

// OfAlarm reconstructs a warning from an alarm, which is the catalog's record of a lasting warning. The result has no
// Args and no Remedy, because an alarm does not store them.
func OfAlarm(a catalog.Alarm) Warning {
	w := Warning{Kind: Kind(a.Kind), Severity: a.Severity, Text: a.Text, Brief: unexplained(Kind(a.Kind))}
	if _, err := fmt.Sscanf(a.Subject, subjectFormat, &w.Subject.Type, &w.Subject.Name, &w.Subject.Node,
		&w.Part); err != nil {
		w.Subject, w.Part = subjectOfOlder(a.Subject, a.Text), ""
	}
	if w.Severity == 0 {
		w.Severity = severityOfOlder(a, 1)
	}
	return w
}

// WarningAlarm pairs a current warning with its alarm, which is the warning's persistent record in the catalog.
type WarningAlarm struct {
	Warning
	// Has is the alarm that the catalog currently stores for the warning, or nil. Notified is the severity that the
	// alarm records.
	Has      *catalog.Alarm
	Notified int
	// Next is the alarm that is to be stored for the warning. It has no text and no time yet.
	Next catalog.Alarm
}

// Worse tells whether the warning has become worse since the last notification.
func (p WarningAlarm) Worse() bool { return p.Has != nil && p.Severity > p.Notified }

// Recorded tells whether the catalog already stores the warning's alarm, with the current severity and in the current
// format.
func (p WarningAlarm) Recorded() bool {
	return p.Has != nil && p.Severity == p.Notified && p.Has.Subject == p.Next.Subject &&
		p.Has.Severity == p.Next.Severity
}

// MatchAlarms pairs each current warning with the alarm that the catalog stores for it, if there is one. Of several
// warnings with the same ID it keeps the first.
func MatchAlarms(all []Warning, st *catalog.State) (pairs []WarningAlarm) {
	seen := map[ID]bool{}
	for _, w := range all {
		if seen[w.ID] {
			continue
		}
		seen[w.ID] = true
		p := WarningAlarm{Warning: w, Next: w.alarm()}
		if a, ok := st.Alarms[p.Next.Key()]; ok {
			p.Has, p.Notified = &a, a.Severity
		}
		p.Next.Severity = w.Severity
		pairs = append(pairs, p)
	}
	pairWithOlder(pairs, st.Alarms)
	return pairs
}
