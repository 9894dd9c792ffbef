package luns

import (
	"context"
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/input"
)

// SetHostLogin changes the initiator names, the CHAP credentials or the source addresses of a host: all that the
// request names, or nothing. The host keeps its LUNs.
func (b *Backend) SetHostLogin(ctx context.Context, request, host string, w api.HostLogin) (api.Host, error) {
	again, err := b.Requests.Applied(ctx, request)
	if err != nil {
		return api.Host{}, err
	}

	if !again {
		st := b.Cluster.State()
		change, err := HostLoginChange(ctx, st, host, w)
		if err != nil {
			return api.Host{}, err
		}

		if err := b.changeSources(ctx, request, catalog.ChangeSources{Epoch: st.Epoch, Login: &change}); err != nil {
			return api.Host{}, err
		}
	}

	st := b.Cluster.State()

	return b.ShowHost(st, st.Hosts[host]), nil
}

// HostLoginChange checks a request to change how a host logs in, and converts it to the catalog's form.
func HostLoginChange(ctx context.Context, st *catalog.State, host string, w api.HostLogin) (c catalog.SetHostLogin,
	err error) {
	old, known := st.Hosts[host]
	if !known {
		return c, api.Errorf(api.ErrNotFound, "pmsapp host list shows them", "there is no host %q", host)
	}

	c.Host = host
	if c.IQNs, err = parseHostInitiators(w.IQNs); err != nil {
		return c, err
	}
	if c.CHAP, err = changedCredentials("chap", w.CHAPUser, w.CHAPSecret, w.NoCHAP); err != nil {
		return c, err
	}
	if c.Mutual, err = changedCredentials("mutual", w.MutualUser, w.MutualSecret, w.NoMutual || w.NoCHAP); err != nil {
		return c, err
	}

	if w.Addresses != nil {
		from, err := parseSources(st, w.Addresses, old.From)
		if err != nil {
			return c, err
		}
		c.From = &from
	}

	if c.IQNs == nil && c.CHAP == nil && c.Mutual == nil && c.From == nil {
		return c, api.Errorf(api.ErrInvalid, "name initiators, CHAP credentials or addresses", "nothing is to change")
	}

	next := c.ApplyTo(old)
	if err := checkMutualCHAP(next); err != nil {
		return c, err
	}

	return c, mayChangeWriter(ctx, st, next)
}

// changedCredentials returns the new credentials for one direction of CHAP, or nil if they stay as they are.
func changedCredentials(key, user, secret string, isOff bool) (*catalog.Credentials, error) {
	switch isGiven := user != "" || secret != ""; {
	case isGiven && isOff:
		return nil, api.Errorf(api.ErrInvalid.In(key+"_user"), "ask for one of the two",
			"%s: CHAP is to be set, and to be switched off", key)
	case !isGiven && !isOff:
		return nil, nil
	}

	return &catalog.Credentials{User: user, Secret: []byte(secret)}, checkCredentials(key, user, secret)
}

// mayChangeWriter applies the rule of MayAddWriters to the volumes of a host that is about to become next.
func mayChangeWriter(ctx context.Context, st *catalog.State, next catalog.Host) error {
	then := *st
	then.Hosts = maps.Clone(st.Hosts)
	then.Hosts[next.Name] = next

	for v := range st.VisibleVolumes() {
		mapped, e := mappedWriters(st, v), st.Exports[v.ID]
		if slices.Contains(mapped, next.Name) || e.NamesHost(next.Name) {
			before := windowsWriters(st, &e, mapped)
			after := windowsWriters(&then, new(then.WithoutHostsInitiators(e)), mapped)
			if err := checkNewWriters(ctx, v, before, after); err != nil {
				return err
			}
		}
	}

	return nil
}

func parseHostInitiators(typed []string) (iqns []string, err error) {
	for _, s := range typed {
		name, err := input.Initiator(s)
		if err != nil {
			return nil, api.Errorf(api.ErrInvalid.In("iqns"), "", "iqns: %v", err)
		}
		iqns = append(iqns, name)
	}

	return iqns, nil
}

// checkCredentials checks a name and its secret, which may both be empty. The key is "chap" or "mutual".
func checkCredentials(key, user, secret string) error {
	if (user == "") != (secret == "") || secret != "" && (len(secret) < 12 || len(secret) > 255) || len(user) > 255 {
		return api.Errorf(api.ErrInvalid.In(key+"_secret"), "",
			"%s: CHAP needs a name and a secret of 12 to 255 characters", key)
	}

	return nil
}

func checkMutualCHAP(h catalog.Host) error {
	if h.MutualUser != "" && (h.CHAPUser == "" || slices.Equal(h.MutualSecret, h.CHAPSecret)) {
		return api.Errorf(api.ErrInvalid.In("mutual_secret"), "one secret for both directions would prove nothing",
			"mutual CHAP needs CHAP, with another secret")
	}

	return nil
}
