package auditlog

import (
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// openLogin is a user who has given the right password at an address, and has been asked for the second factor.
type openLogin struct{ user, host string }

const (
	loginTimeout  = 10 * time.Minute // leaves time to install an authenticator app
	maxOpenLogins = 4096
)

// trackLogin remembers a login that waits for the second factor, until the user gets a session at the same address.
func (l *Log) trackLogin(a api.Attempt) {
	l.mu.Lock()
	defer l.mu.Unlock()
	login := openLogin{a.User, a.Caller.Address()}
	_, isOpen := l.openLogins[login]
	switch {
	case a.BeganSession:
		delete(l.openLogins, login)
	case a.User != "" && a.Result == api.AuditUnfinished && !isOpen && len(l.openLogins) < maxOpenLogins:
		l.openLogins[login] = timedAttempt{a, time.Now()}
	}
}

type timedAttempt struct {
	api.Attempt
	at time.Time
}

// failOpenLogins records the logins that were not finished in time as failed: somebody else may have the password. A
// node that no longer leads forgets them, because the next leader may have got the code.
func (l *Log) failOpenLogins() {
	var overdue []api.Attempt
	isLeader := l.cfg.Cluster.IsLeader()
	l.mu.Lock()
	if !isLeader {
		clear(l.openLogins)
	}
	for login, began := range l.openLogins {
		if time.Since(began.at) >= loginTimeout {
			overdue = append(overdue, began.Attempt)
			delete(l.openLogins, login)
		}
	}
	l.mu.Unlock()
	for _, a := range overdue {
		a.Action, a.Result = "gave the right password, but no second factor", api.ErrToken.Code
		l.add(a)
	}
}
