package auditlog

import (
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
)

// Register implements subject.Subject.
func (l *Log) Register(r *subject.Registry) {
	l.registerCSV(r)
	l.registerLoops(r)
	l.registerRead(r)

	r.AddRPC(calls.Bind(CommitMethod, l.HandleCommit))
}
