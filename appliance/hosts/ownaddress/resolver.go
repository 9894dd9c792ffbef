package ownaddress

import (
	"context"
	"encoding/json"
	"log/slog"
	"net"
	"net/netip"
	"path/filepath"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/internal/ownfile"
)

const namesFile = "names"

// cachingResolver resolves DNS names, and keeps their addresses in the file "names" in the state directory. If the name
// server does not answer, it returns the address from that file: the name server may itself run on this cluster's
// storage, and then cannot answer before the nodes have started.
type cachingResolver struct {
	config.Resolver
	file string
	log  *slog.Logger
}

func newCachingResolver(r config.Resolver, state string, log *slog.Logger) cachingResolver {
	return cachingResolver{r, filepath.Join(state, namesFile), log}
}

// LookupNetIP resolves a DNS name, and saves the result in the cache file. If the lookup fails, it returns the cached
// addresses, if there are any.
func (r cachingResolver) LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error) {
	known := readNames(r.file)
	all, err := r.Resolver.LookupNetIP(ctx, network, host)
	if err != nil {
		if last := known[host]; len(last) > 0 {
			r.log.Warn("the name of a host in the configuration cannot be looked up; the node uses its last known "+
				"address", "name", host,
				"address", last, "err", err)
			return last, nil
		}
		return nil, err
	}
	if !slices.Equal(all, known[host]) {
		known[host] = all
		b, err := json.Marshal(known)
		if err == nil {
			err = ownfile.ReplaceInOwnDir(r.file, b)
		}
		if err != nil { // only the next start needs the file, so this is no error
			r.log.Debug("the address of a host could not be saved for the next start", "name", host, "err", err)
		}
	}
	return all, nil
}

// readNames reads the file of a cachingResolver. A corrupt file is ignored, and is written again at the next start.
func readNames(file string) cachedNames {
	known := cachedNames{}
	if b, err := ownfile.ReadFile(file); err != nil || json.Unmarshal(b, &known) != nil || known == nil {
		return cachedNames{}
	}
	return known
}

// cachedNames maps DNS names to the addresses that they had when the node was last started.
type cachedNames map[string][]netip.Addr

// LookupNetIP returns the cached addresses of a DNS name, without asking a name server.
func (k cachedNames) LookupNetIP(_ context.Context, _, host string) ([]netip.Addr, error) {
	return k[host], nil
}

// ListeningAPI returns the address (host:port) at which the node of this machine listens for the API. It asks no name
// server. It resolves DNS names from the cache that the node wrote at its last start. If a name is not in that cache,
// the result may contain a DNS name instead of an IP address.
func ListeningAPI(ctx context.Context, c config.Config) string {
	if started, _, err := c.Resolve(ctx, readNames(filepath.Join(c.State, namesFile))); err == nil {
		return started.Address.API
	}
	return c.Address.API
}

// ResolveNames replaces the DNS names in the configuration by their addresses, and logs each of them.
func ResolveNames(ctx context.Context, c config.Config, log *slog.Logger) (config.Config, error) {
	c, resolved, err := c.Resolve(ctx, newCachingResolver(net.DefaultResolver, c.State, log))
	for _, t := range resolved {
		log.Info("a host's name in the configuration was looked up; a change of its address needs a restart", "found",
			t)
	}
	return c, err
}
