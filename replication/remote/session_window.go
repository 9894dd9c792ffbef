package remote

import (
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/ioloop"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// A command that waits for its turn at a node's disk has a place in the node's command window. This file keeps one
// volume from taking all places (replication/diskqueue/DESIGN.md, "Volumes take turns").

const (
	// crowdedWindow is from how many commands on, of the 128 of a node's window, the places are kept for others.
	crowdedWindow = 96
	// leastPlaces is how many commands each user may always have under way.
	leastPlaces = 16
	// sharedCommands is for how many commands after that of another user the window counts as shared.
	sharedCommands = 4096
)

// windowUser stands for the short or the long commands of a volume.
type windowUser struct {
	volume ids.Volume
	isLong bool
}

func userOf(c *peer.Call) windowUser { return windowUser{c.Volume, c.Len > ioloop.MaxSmall} }

// usesWindow reports whether a command is counted by a commandWindow.
func usesWindow(c *peer.Call) bool { return c.Kind.HasData() || c.Kind == peer.Zero }

// heldCommands are the commands of one user that wait for a place. There may be thousands, so they are never searched.
type heldCommands struct {
	user windowUser
	ops  []*op // the oldest first; never empty
}

// commandWindow counts the reads and writes under way in a session. The zero value is empty.
type commandWindow struct {
	mu        sync.Mutex // guards the fields below
	total     int
	places    map[windowUser]int
	held      []heldCommands // one for each user that has some
	latest    windowUser
	sharedFor int // commands
}

// enter returns true if a command may be sent now. Otherwise a later call of leave returns it.
func (w *commandWindow) enter(o *op) bool {
	w.mu.Lock()
	defer w.mu.Unlock()

	user := userOf(o.call)
	switch {
	case w.places == nil:
		w.places = map[windowUser]int{}
	case user != w.latest:
		w.sharedFor = sharedCommands
	case len(w.held) == 0:
		w.sharedFor = max(w.sharedFor-1, 0)
	}
	w.latest = user

	if o.call.Class() == peer.ClassPrompt && !w.admits(user) {
		w.hold(user, o)
		return false
	}

	w.total++
	w.places[user]++

	return true
}

func (w *commandWindow) hold(user windowUser, o *op) {
	i := slices.IndexFunc(w.held, func(h heldCommands) bool { return h.user == user })
	if i < 0 {
		i = len(w.held)
		w.held = append(w.held, heldCommands{user: user})
	}

	o.heldAt = time.Now()
	w.held[i].ops = append(w.held[i].ops, o)
}

// leave is called when a command has ended. It returns the command that gets its place, or nil.
func (w *commandWindow) leave(c *peer.Call) *op {
	w.mu.Lock()
	defer w.mu.Unlock()

	user := userOf(c)
	w.total--
	w.places[user]--
	if w.places[user] == 0 {
		delete(w.places, user)
	}

	// The user with the fewest places goes first, so one with held commands is never left without any.
	next, fewest := -1, 0
	for i, h := range w.held {
		places := w.places[h.user]
		if next < 0 || places < fewest {
			next, fewest = i, places
		}
	}
	if next < 0 || !w.admits(w.held[next].user) {
		return nil
	}

	h := &w.held[next]
	o := h.ops[0]
	h.ops[0], h.ops = nil, h.ops[1:]
	if len(h.ops) == 0 {
		w.held = slices.Delete(w.held, next, next+1)
	}

	w.total++
	w.places[userOf(o.call)]++
	o.held = time.Since(o.heldAt)

	return o
}

func (w *commandWindow) admits(user windowUser) bool {
	return w.sharedFor == 0 || w.total < crowdedWindow || w.places[user] < leastPlaces
}
