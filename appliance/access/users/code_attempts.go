package users

import (
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// maxCodeWait is the longest wait between two codes of an app.
const maxCodeWait = time.Hour

// CodeAttempts limits how often the codes of an app can be tried. A code has only six digits, so wrong ones are counted
// for each user, from whichever address they come, and time does not reset the count. Only somebody who has the
// password gets this far. The zero value is ready to use, and it is safe for concurrent use.
type CodeAttempts struct {
	mu    sync.Mutex // guards users
	users map[string]codeFailures
}

// codeFailures counts the wrong codes of a user since the last right one.
type codeFailures struct {
	password catalog.Secret // the user's password hash; a new password shuts the guesser out, and so resets the count
	times    int
	next     time.Time // until then, no code is checked
	early    CodeMatch // the latest code that was right for a time in the future
}

// Wait returns how long a user has to wait before a code is checked. If that is 0, the attempt is counted as failed
// until Succeeded is called, so that concurrent attempts cannot evade the limit. The result last is true for the
// attempt with which the waits begin.
func (a *CodeAttempts) Wait(u catalog.User, now time.Time) (wait time.Duration, last bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	f := a.users[u.Name]
	if f.password != u.Password {
		f = codeFailures{password: u.Password}
	}
	if now.Before(f.next) {
		return f.next.Sub(now), false
	}
	f.times++
	if over := f.times - freeTries; over > 0 {
		f.next = now.Add(min(time.Second<<min(over-1, 12), maxCodeWait))
	}
	if a.users == nil {
		a.users = map[string]codeFailures{}
	}
	a.users[u.Name] = f
	return 0, f.times == freeTries+1
}

// Succeeded records that a user has sent a right code, and resets the count.
func (a *CodeAttempts) Succeeded(user string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.users, user)
}

// ProvesWrongClock reports whether the sender of a code that is not in time may be told for which time it is right.
// That is harmless for a code of the past. But a guesser would learn a code that is valid later, so a code of the
// future needs an earlier, different code that was ahead by as much.
func (a *CodeAttempts) ProvesWrongClock(user string, m CodeMatch) bool {
	if !m.Found || m.Ahead < 0 {
		return m.Found
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	f, counted := a.users[user]
	if !counted {
		return false
	}
	if before := f.early; before.Found && before.Step != m.Step && max(before.Ahead-m.Ahead,
		m.Ahead-before.Ahead) <= 1 {
		return true
	}
	f.early = m
	a.users[user] = f
	return false
}
