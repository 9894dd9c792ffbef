// Package warning has the warnings of pmsapp status as typed values, and is the only place that formats their texts.
//
// Each kind of warning is one row (row.go), which table.go lists. The row has all that the status, notifications, the
// manual and the web interface say about the kind: its level, effect, possible causes, buttons and description. A
// description has one list of steps, from which all advice follows (description.go). The rules that find warnings are
// elsewhere, most of them in package health. A rule calls About:
//
//	warning.PoolFull.About(warning.Pool("/srv/pool1", "node2"), warning.FreeSpace{Free: 1 << 20})
//
// Code that reacts to a warning looks at its kind, subject, severity and arguments, and never parses its text. Only
// stored_alarms.go reads texts, because older releases have stored and sent nothing else.
//
// A warning that lasts becomes an alarm in the catalog (alarm.go). Package notify decides when, and sends the
// notifications.
package warning
