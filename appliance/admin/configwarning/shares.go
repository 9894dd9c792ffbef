package configwarning

import (
	"net/netip"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/filetree"
)

// OfShare returns the warnings about the rules of a share.
func OfShare(st *catalog.State, v catalog.Volume) []api.ConfigWarning {
	rules := st.Shares[v.ID].Rules
	var clients []netip.Prefix
	for _, r := range rules {
		clients = append(clients, r.Clients)
	}
	out := networkWarnings(st, "share", v.Name, clients)
	if t := st.Trees[v.ID]; t != nil {
		if top, ok := t.Inode(filetree.Root); ok && nobodyWrites(top, rules) {
			out = append(out, newWarning(api.UnwritableShare, v.Name, "nobody can write to share %s: its top folder "+
				"belongs to %d:%d with mode %o, and no client may act as that user. For hypervisors, export it with "+
				"--squash none. For people, run: pmsapp share set %s --mode 1777 (or --owner UID:GID)", v.Name, top.UID,
				top.GID, top.Mode, v.Name))
		}
	}
	return out
}

// squashWarnings finds export rules that squash users to uid 0. Clients can still use such a share, so only the
// function All reports these warnings, and OfShare does not.
func squashWarnings(share string, rules []catalog.ShareRule) (out []api.ConfigWarning) {
	for _, r := range rules {
		if (r.Squash == catalog.SquashRoot || r.Squash == catalog.SquashAll) && r.AnonUID == 0 {
			out = append(out, newWarning(api.SquashToRoot, share,
				"share %s squashes users of %s to user 0, so they have "+
					"the rights of root: export it with the anonymous user and group 65534", share, r.Clients))
		}
	}
	return out
}

// nobodyWrites tells whether a share is meant for writing, but no client could make its first file. It returns false if
// the top folder has entries, because that folder may be read-only on purpose, while people write in its subfolders.
func nobodyWrites(top filetree.Inode, rules []catalog.ShareRule) (meant bool) {
	if top.Size > 0 {
		return false
	}
	for _, r := range rules {
		if !r.ReadOnly && mayCreate(top, r) {
			return false
		}
		meant = meant || !r.ReadOnly
	}
	return meant
}

// mayCreate tells whether any user of a rule's clients can make a file in a folder. The folder's owner counts as able
// to, whatever the mode is, because the owner can run chmod.
func mayCreate(dir filetree.Inode, r catalog.ShareRule) bool {
	const group, others = 0o030, 0o003 // the rights to write and to search
	anyUser := r.Squash == catalog.SquashRoot
	isOwner := r.AnonUID == dir.UID || anyUser && dir.UID != 0
	inGroup := r.AnonGID == dir.GID || anyUser && dir.GID != 0
	return r.Squash == catalog.SquashNone || r.AnonUID == 0 || isOwner || inGroup && dir.Mode&group == group ||
		dir.Mode&others == others
}
