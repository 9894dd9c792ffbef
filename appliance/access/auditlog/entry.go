package auditlog

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/repeats"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// entryOf returns the entry for an attempt. It names the user of a login only if that user exists: people type their
// password into the wrong field, and strangers must not choose what the log stores.
func entryOf(st *catalog.State, a api.Attempt, node string, at time.Time) catalog.AuditEntry {
	who := a.Caller.Name
	if _, exists := st.Users[a.User]; exists {
		who = "user " + a.User
	} else if a.User != "" {
		who = "an unknown user"
	}
	e := catalog.AuditEntry{Time: at.Unix(), Who: oneLine(who), From: a.Caller.Address(), Node: node,
		Action: oneLine(withoutTokens(a.Action)), Call: oneLine(withoutTokens(a.Call))}
	if a.Result != api.AuditOK {
		e.Result = a.Result
	}
	return e
}

// anyToken matches the tokens of admins, users and programs, and join tokens.
var anyToken = regexp.MustCompile(`pmsapp-(admin|token|join)\.[\w-]{22,}\.[\w.-]{43,}`)

// withoutTokens removes tokens from a text. Somebody who wants to revoke a token may give it in place of its name. That
// call fails, so the token stays valid.
func withoutTokens(text string) string { return anyToken.ReplaceAllString(text, "(a token)") }

// summaryOf returns the entry that stands for counted repeats.
func summaryOf(s repeats.Summary[catalog.AuditEntry]) catalog.AuditEntry {
	e := s.Last
	if s.Count > 1 {
		e.Count, e.First = int64(s.Count), s.First.Unix()
	}
	if s.IsMixed {
		e.Action = oneLine("made many different attempts, or from many addresses; the last time: " + e.Action)
	}
	return e
}

// oneLine escapes the characters that are not printable, so that a user's text can neither forge a line nor command a
// terminal. It cuts the text at the catalog's limit.
func oneLine(text string) string {
	var out strings.Builder
	for _, r := range text {
		next := string(r)
		if !unicode.IsPrint(r) {
			next = strings.Trim(strconv.QuoteRuneToASCII(r), "'")
		}
		if out.Len()+len(next) > catalog.MaxAuditText {
			break
		}
		out.WriteString(next)
	}
	return out.String()
}

// recordOf returns an entry in the form that admins get.
func recordOf(kind string, e catalog.AuditEntry) api.AuditRecord {
	r := api.AuditRecord{Number: e.Number, Time: time.Unix(e.Time, 0).UTC(), Kind: kind, Who: e.Who, From: e.From,
		Node: e.Node, Action: e.Action, Call: e.Call, Result: cmp.Or(e.Result, api.AuditOK), Count: max(e.Count, 1)}
	if e.Count > 1 {
		r.First = time.Unix(e.First, 0).UTC()
	}
	if r.Result == api.TaskCancelled { // The entry was worded when the task began, for its success.
		r.Action = "began this, but it was cancelled: " + r.Action
	}
	return r
}

// writeToJournal writes an entry to the node's own log. It goes to the handler directly, so that no log level hides it.
func writeToJournal(log *slog.Logger, category string, e catalog.AuditEntry) {
	r := recordOf(categoryNamed(category).kind, e)
	line := slog.NewRecord(time.Now(), slog.LevelInfo, "audit", 0)
	line.Add("kind", r.Kind, "who", r.Who, "from", r.From, "action", r.Action, "result", r.Result)
	if r.Call != "" {
		line.Add("call", r.Call)
	}
	if r.Count > 1 {
		line.Add("count", r.Count, "first", r.First)
	}
	_ = log.Handler().Handle(context.Background(), line) // a log that cannot be written cannot report that
}

// lossOf returns the entry which says that entries were dropped before they reached the catalog.
func lossOf(count int, node string, at time.Time) catalog.AuditEntry {
	return catalog.AuditEntry{Time: at.Unix(), Who: "the cluster", Node: node,
		Action: fmt.Sprintf("had no quorum for too long: %d entries are only in the journal of %s", count, node)}
}
