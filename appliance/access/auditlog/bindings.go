package auditlog

import (
	"github.com/pmsapp/pmsapp/appliance/api"
)

// Bindings returns the handlers of the REST calls that the Log answers.
func (l *Log) Bindings() []api.Binding {
	return []api.Binding{
		api.GetAuditCSVEndpoint.Bind(l.AuditCSV),
		api.GetAuditLogEndpoint.Bind(l.AuditLog),
	}
}
