package nfs

import (
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/nfs3"
)

type recentUserKey struct {
	share    ids.Volume
	client   netip.Addr
	uid, gid uint32
}

type recentUser struct {
	user
	called time.Time
}

// recentUsers records as which users the clients call. Its zero value is empty.
type recentUsers struct {
	mu  sync.Mutex // guards all
	all map[recentUserKey]recentUser
}

// record notes a call. A full table loses an arbitrary entry, which that user's next call makes again.
func (r *recentUsers) record(share ids.Volume, client netip.Addr, u user, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.all == nil {
		r.all = map[recentUserKey]recentUser{}
	}

	key := recentUserKey{share, client, u.uid, u.gid}
	known, isKnown := r.all[key]
	if !isKnown && len(r.all) >= maxMountUses {
		for other := range r.all {
			delete(r.all, other)
			break
		}
	}

	if !isKnown || !slices.Equal(known.groups, u.groups) {
		known.user = user{u.uid, u.gid, slices.Clone(u.groups)}
	}

	known.called = now
	r.all[key] = known
}

func (r *recentUsers) list(now time.Time) map[recentUserKey]recentUser {
	r.mu.Lock()
	defer r.mu.Unlock()

	maps.DeleteFunc(r.all, func(_ recentUserKey, u recentUser) bool { return now.Sub(u.called) > idleMountLifetime })

	return maps.Clone(r.all)
}

// ShutOut returns the recent users of a share who could no longer search its top folder if that had other attributes,
// by the clients that still have it mounted.
func (s *Server) ShutOut(share ids.Volume, before, after nfs3.Attr) map[netip.Addr][]uint32 {
	isMounted := map[netip.Addr]bool{}
	for _, m := range s.MountsInUse() {
		isMounted[m.Client] = isMounted[m.Client] || m.Share == share
	}

	users := map[netip.Addr][]uint32{}
	for key, u := range s.users.list(time.Now()) {
		if key.share == share && isMounted[key.client] && u.may(before, mayExec) && !u.may(after, mayExec) {
			users[key.client] = append(users[key.client], u.uid)
		}
	}

	return users
}
