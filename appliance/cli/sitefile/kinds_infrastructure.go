package sitefile

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/settings"
	"github.com/pmsapp/pmsapp/internal/input"
)

// This file has the kinds of api.SiteDescription.Infrastructure.

func virtualAddress() *kind {
	set := post((*api.Client).SetVirtualAddress, nil)
	set.fields = append(set.fields, "source")

	return &kind{
		name: "virtual-address", pattern: path{"virtual_address"}, isInfrastructure: true,
		keys: []key{
			{field: "address", parse: parseAddress, isRequired: true},
			{field: "source", parse: settings.OneOf(api.SourceFile), isInitial: true}, // see keepsOwnAddress
		},
		create: set, changes: []call{set},
	}
}

// keepsOwnAddress tells whether an object is the virtual address that another cluster got at its set-up, while this
// cluster has one, too. The set-up of each cluster decides then, as for all else in the configuration files.
func (p *planner) keepsOwnAddress(o object) bool {
	_, hasOne := p.present[o.path.id()]

	return o.name == "virtual-address" && hasOne && o.values["source"] == api.SourceFile && p.cluster != "" &&
		p.cluster != p.site.Cluster
}

func nodes() *kind {
	room := postBy(func(ctx context.Context, c *api.Client, at path, r api.NodeRoom) (api.NodeRoom, error) {
		if r.Room == "" {
			return r, c.ClearRoom(ctx, at[1])
		}
		return c.SetRoom(ctx, at[1], r)
	}, nil)

	home := call{fields: []string{"home_address"}}
	home.send = func(ctx context.Context, c *api.Client, at path, v values) ([]string, error) {
		address := api.NewHomeAddress{Node: at[1], Address: v["home_address"]}
		_, err := c.AddHomeAddresses(ctx, api.NewHomeAddresses{Addresses: []api.NewHomeAddress{address}})

		return nil, err
	}

	return &kind{
		name: "node", pattern: path{"nodes", anyName}, parseName: checkedBy(config.CheckName),
		isInfrastructure: true, isPermanent: true,
		keys: []key{
			{field: "room", none: none, ignoresCase: true},
			{field: "home_address", parse: parseAddress, none: none, isKept: true},
		},
		changes: []call{room, home},
	}
}

func powerSupplies() *kind {
	set := postBy(func(ctx context.Context, c *api.Client, at path, u api.SetUPS) ([]api.NodeUPS, error) {
		u.Node = at[1]
		return c.SetUPS(ctx, u)
	}, nil).replacingAll().withAllSecrets()

	wait := func(text string) (string, error) {
		seconds, err := input.Seconds.Count(text)
		return strconv.FormatInt(seconds, 10), err
	}

	return &kind{
		name: "ups", pattern: path{"nodes", anyName, "ups"}, isInfrastructure: true,
		keys: []key{
			{field: "name", isRequired: true}, {field: "user", none: none}, optionalSecret("password"),
			{field: "feeds", parse: settings.OneOf(config.FeedsCluster, config.FeedsNode),
				standard: config.FeedsCluster},
			{field: "wait_seconds", alias: "wait", parse: wait, show: func(n string) string { return n + "s" }},
		},
		create: set, changes: []call{set},
		remove: removal(func(ctx context.Context, c *api.Client, at path) ([]api.NodeUPS, error) {
			return c.RemoveUPS(ctx, api.RemoveUPSQuery{Node: at[1], Reset: true})
		}),
	}
}

func heartbeat() *kind {
	set := post((*api.Client).SetHeartbeat, nil).replacingAll().withAllSecrets()

	url := secretFile("url")
	url.isRequired = true

	return &kind{
		name: "heartbeat", pattern: path{"heartbeat"}, isInfrastructure: true,
		keys:   []key{url, {field: "ca", parse: parseCA, none: none}},
		create: set, changes: []call{set},
		remove: removal(func(ctx context.Context, c *api.Client, _ path) (any, error) {
			return nil, c.RemoveHeartbeat(ctx)
		}),
	}
}

func catalogCopies() *kind {
	set := post((*api.Client).SetCatalogCopies, nil).replacingAll().withAllSecrets()

	return &kind{
		name: "catalog-copies", pattern: path{"catalog_copies"}, isInfrastructure: true,
		keys: []key{
			{field: "directory", none: none}, optionalSecret("url"), {field: "ca", parse: parseCA, none: none},
		},
		create: set, changes: []call{set},
		remove: removal(func(ctx context.Context, c *api.Client, _ path) (api.CatalogCopies, error) {
			return c.RemoveCatalogCopies(ctx, api.RemoveCatalogCopiesQuery{Reset: true})
		}),
	}
}

func parseAddress(text string) (string, error) {
	if strings.ContainsAny(text, "/:") {
		return "", fmt.Errorf("%.40q has a prefix or a port: write only the address, as in 192.168.1.10", text)
	}

	address, err := input.ParseIPv4(text)

	return address.IP.String(), err
}
