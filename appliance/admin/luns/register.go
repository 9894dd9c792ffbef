package luns

import (
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
)

// Register implements subject.Subject.
func (b *Backend) Register(r *subject.Registry) {
	b.registerAddressGroups(r)
	b.registerHost(r)
	b.registerRevokeRemote(r)
	b.registerSessions(r)
	b.registerSnapshotExport(r)

	r.AddRPC(
		calls.Bind(LockoutMethod, b.HandleLockout),
		calls.Bind(ReadmitMethod, b.HandleReadmit),
		calls.Bind(RecordOpenerMethod, b.HandleRecordOpener),
		calls.BindReport(AttemptsMethod, b.ownAttempts),
		calls.BindReport(SessionsMethod, b.OwnSessions),
		calls.BindReport(DroppedSessionsMethod, b.ownDroppedSessions),
		calls.BindReport(UnusedLUNsMethod, b.ownUnusedLUNs),
	)
}
