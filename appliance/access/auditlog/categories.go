package auditlog

import (
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// category is a part of the audit log with a limit of its own. Its name is stored in the catalog.
type category struct {
	name, title string
	kind        string // api.AuditChange or api.AuditLogin
	limit       int    // how many bytes its blocks may have
}

const (
	userChanges       = catalog.AuditUserChanges
	adminTokenChanges = "admin-token-changes"
	programChanges    = "program-changes"
	failedChanges     = catalog.AuditFailedChanges
	logins            = "logins"
	failedLogins      = "failed-logins"
)

// categories returns all categories. docs/AUDIT.md states their limits, and TestTenYears checks what they hold.
func categories() []category {
	return []category{
		{userChanges, "changes by users", api.AuditChange, 1 << 20},
		{adminTokenChanges, "changes by the admin token", api.AuditChange, 1 << 20},
		{programChanges, "changes by programs", api.AuditChange, 4 << 20},
		{failedChanges, "failed changes", api.AuditChange, 512 << 10},
		{logins, "logins", api.AuditLogin, 1 << 20},
		{failedLogins, "failed logins", api.AuditLogin, 512 << 10},
	}
}

// categoryNamed returns a category. One that a newer release has added counts as a category of changes.
func categoryNamed(name string) category {
	all := categories()
	if i := slices.IndexFunc(all, func(c category) bool { return c.name == name }); i >= 0 {
		return all[i]
	}
	return category{name, name, api.AuditChange, 1 << 20}
}

// categoryOf returns the name of the category to which an attempt belongs.
func categoryOf(a api.Attempt) string {
	switch {
	case a.Kind == api.AuditLogin && hasFailed(a):
		return failedLogins
	case a.Kind == api.AuditLogin:
		return logins
	case hasFailed(a):
		return failedChanges
	case a.Caller.IsProgram() || a.Caller.Role == "plugin":
		return programChanges
	case a.Caller.IsAdminToken():
		return adminTokenChanges
	}
	return userChanges
}

func hasFailed(a api.Attempt) bool { return api.AuditRecord{Result: a.Result}.Failed() }
