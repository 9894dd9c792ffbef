package admin

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/users"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// usersSince is the first version of the catalog's commands that knows users.
const usersSince = 5

// sessionValid is how long a session lasts after the login.
const sessionValid = 12 * time.Hour

// Here implements api.Backend.
func (b *Backend) Here() string { return b.Name }

// Record implements api.Backend.
func (b *Backend) Record(who api.Caller, did string) {
	b.EventLog.Add(catalog.Event{Kind: "command", Text: who.Name + " " + did})
}

// recordLimit is how long a command waits until the event log has its event.
const recordLimit = 2 * time.Second

// RecordNow implements api.Backend.
func (b *Backend) RecordNow(ctx context.Context, who api.Caller, did string) {
	now := time.Now()
	e := catalog.Event{Time: now, Kind: "command", Text: who.Name + " " + did}
	ctx, cancel := context.WithTimeout(ctx, recordLimit)
	defer cancel()
	_, err := b.Cluster.Propose(ctx, catalog.Command{Time: now, Body: catalog.AddEvents{Events: []catalog.Event{e}}})
	if err != nil {
		b.Record(who, did) // the event waits on this node for a leader
		return
	}
	b.Log.Info(e.Text, "event", e.Kind)
}

// Users implements api.Backend.
func (b *Backend) Users(context.Context) ([]api.User, error) {
	st, out := b.Cluster.State(), []api.User{}
	for _, name := range slices.Sorted(maps.Keys(st.Users)) {
		out = append(out, userOf(st.Users[name]))
	}
	return out, nil
}

func userOf(u catalog.User) api.User { return api.User{Name: u.Name, Role: u.Role, Prefix: u.Prefix} }

// mayGive checks the name, the role and the prefix of a new user or token.
func (b *Backend) mayGive(name, role, prefix string) error {
	if err := mayWrite(b.Cluster.State(), usersSince, "having users and tokens"); err != nil {
		return err
	}
	if err := config.CheckName(name); err != nil {
		return api.Errorf(api.ErrInvalid, "", "name: %v", err)
	}
	return users.CheckRole(role, prefix)
}

// AddUser implements api.Backend.
func (b *Backend) AddUser(ctx context.Context, request string, w api.NewUser) (api.User, error) {
	if err := b.mayGive(w.Name, w.Role, w.Prefix); err != nil {
		return api.User{}, err
	}
	for name := range b.Cluster.State().Users {
		if name != w.Name && catalog.SameName(name, w.Name) {
			return api.User{}, api.Errorf(api.ErrConflict, "choose another name",
				"there is a user %s: people would take the two for one", name)
		}
	}
	if err := users.CheckPassword(w.Name, w.Password); err != nil {
		return api.User{}, err
	}
	u := catalog.User{Name: w.Name, Role: w.Role, Prefix: w.Prefix, Password: users.Hash(w.Password)}
	err := b.propose(ctx, catalog.Command{Request: request, Body: catalog.PutUser{User: u}})
	b.letIn(api.CallerOf(ctx), u.Name, u.Role, err)
	return userOf(u), err
}

// letIn adds an event when a node's own token was used to give somebody the rights of an admin. Everybody at the
// console of a node has that token, so other admins have to know.
func (b *Backend) letIn(by api.Caller, name, role string, err error) {
	if err == nil && role == "admin" && by.IsNode() {
		b.EventLog.Add(catalog.Event{Kind: "admin-token-changed",
			Text: by.Name + " has let " + name + " in as an admin"})
	}
}

// SetPassword implements api.Backend.
func (b *Backend) SetPassword(ctx context.Context, request, name string, p api.NewPassword) (api.User, error) {
	u, ok := b.Cluster.State().Users[name]
	if !ok {
		return api.User{}, catalog.ErrNoUser
	}
	if err := users.CheckPassword(name, p.Password); err != nil {
		return api.User{}, err
	}
	u.Password = users.Hash(p.Password)
	err := b.propose(ctx, catalog.Command{Request: request, Body: catalog.PutUser{User: u, Change: true}})
	b.letIn(api.CallerOf(ctx), u.Name, u.Role, err)
	return userOf(u), err
}

// RemoveUser implements api.Backend.
func (b *Backend) RemoveUser(ctx context.Context, request, name string, tokens bool) (api.RemovedUser, error) {
	before := b.Cluster.State()
	again, err := b.applied(ctx, request)
	if err != nil {
		return api.RemovedUser{}, err
	}
	if _, there := before.Users[name]; again && there { // the call is repeated, and somebody has the name since
		return api.RemovedUser{Done: true}, nil
	}
	if err := b.propose(ctx, catalog.Command{Request: request, Body: catalog.RemoveUser{Name: name}}); err != nil {
		return api.RemovedUser{}, err
	}
	st := b.Cluster.State()
	out := api.RemovedUser{Done: true, WasAdmin: before.Users[name].Role == "admin"}
	out.NoAdmin = out.WasAdmin && !hasAdmin(st.Users)
	made := madeBy(st.Access, userPrefix+name)
	if !tokens {
		out.Tokens = made
		return out, nil
	}
	for _, token := range made {
		err := b.RemoveToken(ctx, step(request, token), token)
		if err != nil && !errors.Is(err, catalog.ErrNoAccess) {
			return api.RemovedUser{}, err
		}
	}
	return out, nil
}

func hasAdmin(all map[string]catalog.User) bool {
	for _, u := range all {
		if u.Role == "admin" {
			return true
		}
	}
	return false
}

// madeBy names the tokens that somebody has made, those that were made with them, and so on.
func madeBy(all []catalog.Access, who string) (names []string) {
	makers := []string{who}
	for len(makers) > 0 {
		maker := makers[0]
		makers = makers[1:]
		for _, a := range all {
			if a.User == "" && a.By == maker && !slices.Contains(names, a.Name) {
				names = append(names, a.Name)
				makers = append(makers, "token "+a.Name)
			}
		}
	}
	slices.Sort(names)
	return names
}

// Tokens implements api.Backend.
func (b *Backend) Tokens(context.Context) ([]api.Access, error) {
	out := []api.Access{}
	st := b.Cluster.State()
	for _, a := range st.Access {
		if a.User == "" {
			out = append(out, accessOf(st, a))
		}
	}
	slices.SortFunc(out, func(a, b api.Access) int { return bytes.Compare([]byte(a.Name), []byte(b.Name)) })
	return out, nil
}

func accessOf(st *catalog.State, a catalog.Access) api.Access {
	out := api.Access{Name: a.Name, Role: a.Role, Prefix: a.Prefix, Made: a.Made, Expires: a.Expires,
		MadeBy: a.By, Quota: a.Quota, Hosts: api.HostList(a.Hosts)}
	if a.Prefix != "" {
		out.QuotaUsed = st.SizeUnder(a.Prefix)
	}
	return out
}

// AddToken implements api.Backend.
func (b *Backend) AddToken(ctx context.Context, request string, w api.NewAccess) (api.NewAccessToken, error) {
	if err := b.mayGive(w.Name, w.Role, w.Prefix); err != nil {
		return api.NewAccessToken{}, err
	}
	const century = 100 * 365 * 24 * 60 * 60
	if w.Valid < 0 || w.Valid > century {
		return api.NewAccessToken{}, api.Errorf(api.ErrInvalid, "", "valid: %d seconds", w.Valid)
	}
	hosts := api.HostNames(w.Hosts)
	if w.Quota != 0 || len(hosts) > 0 {
		if err := mayLimit(b.Cluster.State(), w.Prefix, w.Quota, hosts, nil); err != nil {
			return api.NewAccessToken{}, err
		}
	}
	a := catalog.Access{Name: w.Name, Role: w.Role, Prefix: w.Prefix, Quota: w.Quota, Hosts: hosts}
	token, a, err := b.give(ctx, request, a, time.Duration(w.Valid)*time.Second)
	b.letIn(api.CallerOf(ctx), w.Name, w.Role, err)
	return api.NewAccessToken{Access: accessOf(b.Cluster.State(), a), Token: token}, err
}

// give makes a new token. The token is derived from the request id, with a key that only nodes have. So a call that is
// repeated, because its answer was lost, returns the same token.
func (b *Backend) give(ctx context.Context, request string, a catalog.Access, valid time.Duration) (string,
	catalog.Access, error) {
	ca, err := b.Cluster.CA()
	if err != nil {
		return "", a, err
	}
	mac := hmac.New(sha256.New, b.Cluster.Secret("tokens for the API"))
	mac.Write([]byte(a.User + "\x00" + a.Name + "\x00" + request))
	token := api.AccessToken(ca, [sha256.Size]byte(mac.Sum(nil)))
	digest := sha256.Sum256([]byte(token))
	now, certain := b.agreed.now()
	a.Digest, a.Made = digest[:], now.UTC().Truncate(time.Second)
	if valid > 0 {
		a.Expires = a.Made.Add(valid)
	}
	command := catalog.Command{Request: request, Time: tokensOverAt(b.Cluster.State(), a, now, certain),
		Body: catalog.PutAccess{Access: a}}
	if b.Cluster.State().MayWrite(rulesSince) == nil {
		by := api.CallerOf(ctx)
		a.From = hostOf(by.From)
		if a.User == "" { // a session belongs to its user
			a.By = by.Name
		}
		command.Body = catalog.GiveAccess{Access: a}
	}
	if err := b.propose(ctx, command); err != nil {
		return "", a, err
	}
	for _, had := range b.Cluster.State().Access { // the first call may have made it
		if bytes.Equal(had.Digest, a.Digest) {
			return token, had, nil
		}
	}
	return "", a, api.Errorf(api.ErrConflict, "make the call anew, with another Idempotency-Key",
		"the token has ended already, or the call's Idempotency-Key was another call's")
}

// hostOf returns an address (host:port) without its port.
func hostOf(addr string) string {
	at, err := netip.ParseAddrPort(addr)
	if err != nil {
		return ""
	}
	return at.Addr().Unmap().WithZone("").String()
}

// RemoveToken implements api.Backend.
func (b *Backend) RemoveToken(ctx context.Context, request, name string) error {
	return b.propose(ctx, catalog.Command{Request: request, Body: catalog.RemoveAccess{Name: name}})
}
