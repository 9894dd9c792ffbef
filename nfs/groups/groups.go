package groups

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	cacheLifetime = 5 * time.Minute  // how long a result is used
	lookupTimeout = 5 * time.Second  // time limit of a look-up
	retryDelay    = 30 * time.Second // pause after a failed look-up
	maxUsers      = 4096             // users in the cache
	maxLookups    = 4                // look-ups that run at the same time
)

// Cache looks up the groups of users and remembers them. It is safe for concurrent use.
type Cache struct {
	lookUpGroups func(ctx context.Context, uid uint32) ([]uint32, error)
	log          *slog.Logger
	slots        chan struct{} // holds one entry for each look-up in progress

	mu    sync.Mutex
	users map[uint32]*cacheEntry
}

// cacheEntry is the cache entry of a user. The cache's mu guards its fields.
type cacheEntry struct {
	groups []uint32
	until  time.Time     // when the user is looked up again
	asked  chan struct{} // closed when the first look-up has ended
	busy   bool          // a look-up is in progress
}

// New returns a Cache for the users of this machine.
func New(log *slog.Logger) *Cache { return newCache(log, runIDCommand) }

func newCache(log *slog.Logger, ask func(context.Context, uint32) ([]uint32, error)) *Cache {
	return &Cache{lookUpGroups: ask, log: log, slots: make(chan struct{}, maxLookups), users: map[uint32]*cacheEntry{}}
}

// runIDCommand runs the program id of GNU coreutils. It uses the C library of the system, so it also finds users of
// directory services, which a Go program without cgo does not.
func runIDCommand(ctx context.Context, uid uint32) ([]uint32, error) {
	out, err := exec.CommandContext(ctx, "id", "-G", fmt.Sprintf("+%d", uid)).Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return nil, fmt.Errorf("%w: %s", err, strings.TrimSpace(string(exit.Stderr)))
	}
	if err != nil {
		return nil, err
	}
	return parse(string(out))
}

// parse parses decimal numbers that are separated by spaces.
func parse(s string) (all []uint32, err error) {
	for f := range strings.FieldsSeq(s) {
		g, err := strconv.ParseUint(f, 10, 32)
		if err != nil {
			return nil, err
		}
		all = append(all, uint32(g))
	}
	return all, nil
}

// Of returns the groups of a user. The result is nil if the user is unknown, or if the first look-up takes more than
// 5 s. The result is cached for 5 minutes, and for longer if newer look-ups fail. The caller must not modify it.
func (c *Cache) Of(ctx context.Context, uid uint32) []uint32 {
	c.mu.Lock()
	u := c.users[uid]
	if u == nil {
		u = &cacheEntry{asked: make(chan struct{})}
		c.evictIfFull()
		c.users[uid] = u
	}
	if u.busy || time.Now().Before(u.until) {
		c.mu.Unlock()
		select {
		case <-u.asked: // While a later look-up is in progress, the old result is used.
		case <-ctx.Done():
			return nil
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		return u.groups
	}
	u.busy = true
	c.mu.Unlock()
	return c.lookUp(uid, u)
}

// lookUp looks up the groups of a user. It ignores the context of the NFS call that has triggered it, because other
// calls wait for the result, too.
func (c *Cache) lookUp(uid uint32, u *cacheEntry) []uint32 {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	var groups []uint32
	var err error
	select {
	case c.slots <- struct{}{}:
		groups, err = c.lookUpGroups(ctx, uid)
		<-c.slots
	case <-ctx.Done():
		err = ctx.Err()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	u.busy = false
	if err == nil {
		u.groups, u.until = groups, time.Now().Add(cacheLifetime)
	} else {
		u.until = time.Now().Add(retryDelay)
		c.log.Info("the groups of a user could not be looked up, so those in the client's calls count", "uid", uid,
			"err", err)
	}
	select {
	case <-u.asked:
	default:
		close(u.asked)
	}
	return u.groups
}

// evictIfFull removes an entry if the cache is full: the oldest one of a small sample. Called with mu.
func (c *Cache) evictIfFull() {
	if len(c.users) < maxUsers {
		return
	}
	var oldest uint32
	var until time.Time
	seen := 0
	for uid, u := range c.users { // Go iterates over maps in random order.
		if u.busy {
			continue
		}
		if seen == 0 || u.until.Before(until) {
			oldest, until = uid, u.until
		}
		if seen++; seen == 16 {
			break
		}
	}
	if seen > 0 {
		delete(c.users, oldest)
	}
}
