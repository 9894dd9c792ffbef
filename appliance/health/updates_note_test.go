package health

import (
	"strings"
	"testing"
)

func TestNoteReportsThatADeadSourceLeavesPmsAppOut(t *testing.T) {
	// The old lists of a dead source still have pmsApp.
	node := Node{Name: "a", Machine: &Machine{Updates: &Updates{OwnSource: true, DebianOnly: true}}}

	note := Facts{Nodes: []Node{node}}.OnlyDebianNote()
	if !strings.HasPrefix(note, "Only Debian is updated on a") {
		t.Errorf("expected a note that only Debian is updated on a, got %q", note)
	}
}
