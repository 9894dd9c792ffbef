package sitefile

import (
	"context"
	"errors"
	"math"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/access/users"
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/settings"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/input"
)

func groupMembers() *kind {
	set := postBy(func(ctx context.Context, c *api.Client, at path, m api.NewGroupMember) (api.AddressGroup, error) {
		return c.SetGroupMember(ctx, at[1], at[2], m)
	}, nil).replacingAll().admittingHosts()

	return &kind{
		name: "address-group", pattern: path{"address_groups", anyName, anyName},
		keys: []key{
			{field: "addresses", form: list, parse: parseNetwork, isRequired: true},
			{field: "initiator", parse: input.Initiator, none: none},
		},
		create: set, changes: []call{set},
		remove: removal(func(ctx context.Context, c *api.Client, at path) (api.AddressGroup, error) {
			return c.RemoveGroupMember(ctx, at[1], at[2])
		}).admittingHosts(),
	}
}

func hosts() *kind {
	keys, calls := rowsOf(settings.OfHost, false)
	calls = append(calls, postTo((*api.Client).SetHostLogin).admittingHosts().adapting(func(v, _ values) {
		replaceNone(v, "chap_user", "no_chap", "true")
		replaceNone(v, "mutual_user", "no_mutual", "true")
	}))

	for i, c := range calls {
		calls[i].send = func(ctx context.Context, client *api.Client, at path, v values) ([]string, error) {
			_, err := c.send(ctx, client, at, v)
			return adviceOnHost(at[1], v), err
		}
	}

	return &kind{
		name: "host", pattern: path{"hosts", anyName}, parseName: checkedBy(config.CheckName),
		keys: slices.Concat(
			[]key{{field: "iqns", form: list, parse: input.Initiator, isRequired: true}, sourceAddresses()},
			credentials("chap"), credentials("mutual"), keys),
		create:  post((*api.Client).AddHost, nil),
		changes: calls,
		remove: removal(func(ctx context.Context, c *api.Client, at path) (api.Ended, error) {
			return c.EndHost(ctx, at[1])
		}),
		check: checkCredentials,
		needs: groupsOf,
	}
}

func exports() *kind {
	paths, _ := settings.Named("paths")
	names := []string{"hosts", "initiators", "everybody"}

	return &kind{
		name: "export", pattern: path{"volumes", anyName, "export"},
		keys: slices.Concat([]key{
			{field: "hosts", form: list, parse: checkedBy(config.CheckName), none: none, sentWith: names,
				keeps: "initiators"},
			{field: "read_only_hosts", form: list, parse: checkedBy(config.CheckName), none: none},
			{field: "initiators", form: list, parse: input.Initiator, none: none, sentWith: names, keeps: "hosts"},
			{field: "everybody", parse: parseFlag, standard: "false", isDerived: true},
			sourceAddresses(), flag("read_only"),
			{field: paths.Name, parse: paths.Parse, standard: paths.Default},
		}, credentials("chap")),
		create:  post((*api.Client).Export, nil),
		changes: []call{post((*api.Client).Export, values{"change": "true"}).adapting(adaptExport)},
		remove: removal(func(ctx context.Context, c *api.Client, at path) (api.Ended, error) {
			return c.EndExport(ctx, at[1])
		}),
		check: checkExport, checkChange: checkExportChange,
		stored: storedExport,
		needs: func(o object) []path {
			all := append(groupsOf(o), o.path[:2])
			for _, name := range entriesOf(o.values["hosts"]) {
				all = append(all, path{"hosts", name})
			}
			return all
		},
	}
}

func checkExport(file values, isNew bool) error {
	isForAll, hasNames := file["everybody"] == "true", file["initiators"]+file["hosts"] != ""
	isRestricted := hasNames || file["chap_user"] != "" || file["addresses"] != "" && file["addresses"] != anyAddress

	return errors.Join(
		errorIf(isForAll && hasNames, "everybody takes the place of initiators and hosts: remove one of them"),
		errorIf(file["everybody"] == "false" && !hasNames, "everybody: false needs initiators or hosts"),
		errorIf(isNew && !isForAll && !isRestricted, "it names no host: give it hosts, initiators or addresses, or "+
			"write everybody: true if every machine may read and overwrite the volume"),
		checkCredentials(file, isNew))
}

func mappings() *kind {
	change := post((*api.Client).MapLUN, values{"change": "true"})
	change.fields = []string{"read_only"}

	return &kind{
		name: "map", pattern: path{"volumes", anyName, "maps", anyName},
		keys: []key{
			{field: "lun", parse: settings.Between(0, catalog.MaxLUN)},
			flag("read_only"),
		},
		create: post((*api.Client).MapLUN, nil), changes: []call{change},
		remove: removal(func(ctx context.Context, c *api.Client, at path) (api.Ended, error) {
			return c.EndMap(ctx, at[1], at[3])
		}),
		needs: func(o object) []path { return []path{o.path[:2], {"hosts", o.path[3]}} },
	}
}

func shareRules() *kind {
	set := postBy(func(ctx context.Context, c *api.Client, at path, r api.NewShareRule) (api.Share, error) {
		// The reader refuses empty values, so a 0 is meant.
		r.AnonRoot = r.AnonUID != nil && *r.AnonUID == 0 || r.AnonGID != nil && *r.AnonGID == 0

		return c.SetShareRule(ctx, at[1], r)
	}, nil)

	squash := settings.OneOf(string(catalog.SquashNone), string(catalog.SquashRoot), string(catalog.SquashAll))
	id := settings.Between(0, math.MaxUint32)

	return &kind{
		name: "share-rule", pattern: path{"shares", anyName, "rules", anyName}, parseName: parseNetwork,
		keys: []key{
			flag("read_only"),
			{field: "squash", parse: squash, standard: string(catalog.SquashRoot)},
			{field: "secure", parse: parseFlag, standard: "true"},
			{field: "anon_uid", parse: id, standard: nobody()},
			{field: "anon_gid", parse: id, standard: nobody()},
			flag("manage_gids"),
		},
		create: set, changes: []call{set},
		remove: removal(func(ctx context.Context, c *api.Client, at path) (any, error) {
			return nil, c.UnexportShare(ctx, at[1], at[3])
		}),
		needs: func(o object) []path { return []path{o.path[:2]} },
	}
}

func accounts() *kind {
	password := secretFile("password")
	password.isInitial, password.isRequired = true, true // Users change their own passwords.

	return &kind{
		name: "user", pattern: path{"users", anyName}, parseName: checkedBy(users.CheckName),
		keys: []key{
			{field: "role", parse: settings.OneOf(users.Roles()...), isRequired: true, sentWith: []string{"prefix"}},
			{field: "prefix", none: none, sentWith: []string{"role"}}, password,
		},
		create:  post((*api.Client).AddUser, nil),
		changes: []call{postTo((*api.Client).SetRole)},
		remove: removal(func(ctx context.Context, c *api.Client, at path) (api.RemovedUser, error) {
			return c.RemoveUser(ctx, at[1], false)
		}),
		check: func(file values, _ bool) error {
			if file["role"]+file["prefix"] == "" {
				return nil
			}
			return users.CheckRole(file["role"], file["prefix"])
		},
	}
}
