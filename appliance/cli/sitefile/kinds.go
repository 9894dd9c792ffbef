package sitefile

import (
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"

	"github.com/pmsapp/pmsapp/appliance/access/users"
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/settings"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/monitor/notify"
	"github.com/pmsapp/pmsapp/appliance/nodes/tune"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/input"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

// kinds returns all kinds, in the order of the file and of the steps. An object needs only those of earlier kinds.
var kinds = sync.OnceValue(func() []*kind {
	return []*kind{
		clusterSettings(), clusterTimeouts(), poolBounds(), groupMembers(), hosts(), hostTimeouts(),
		volumes(), exports(), mappings(), shares(), shareRules(),
		repositories(), schedules(), receivers(), accounts(),
	}
})

// rowsOf returns the keys for the rows of the table of settings, and the calls of those that have their own.
func rowsOf(scope settings.Scope) (keys []key, calls []call) {
	for _, row := range settings.Rows(scope) {
		if !row.IsInFile() {
			continue
		}

		k := key{field: row.Name, alias: row.FileKey, parse: row.Parse, standard: row.Default}
		switch {
		case row.Name == "replicas":
			k.standard, k.isStated, k.onlyGrows = "", true, true
		case row.Default == "{}":
			k.form = table
		case scope == settings.OfCluster: // The set-up of a new cluster may have chosen other values.
			k.isStated = row.Default != "" && row.Default != "0"
		case row.Default == "":
			k.mayBeEmpty = true
		}
		keys = append(keys, k)

		if row.Send != nil {
			send := func(ctx context.Context, c *api.Client, at path, v values) error {
				return row.Send(ctx, c, at[len(at)-1], v[row.Name])
			}
			calls = append(calls, call{fields: []string{row.Name}, send: send})
		}
	}

	return keys, calls
}

func clusterSettings() *kind {
	keys, calls := rowsOf(settings.OfCluster)

	return &kind{name: "settings", pattern: path{"settings"}, keys: keys, changes: calls}
}

func clusterTimeouts() *kind {
	k := timeouts("timeouts", path{"timeouts"}, config.Tunable())

	// A profile overwrites the timeouts, so those of the file are set again.
	profile := key{field: "profile", parse: parseProfile, sentWith: k.create.fields}
	k.keys = append([]key{profile}, k.keys...)

	return k
}

func hostTimeouts() *kind {
	perHost := slices.DeleteFunc(config.Tunable(), func(t config.Timeout) bool { return !tune.PerHost(t.Key) })

	k := timeouts("host-timeouts", path{"host_timeouts", anyName}, perHost)
	k.parseName = func(name string) (string, error) {
		if tune.IsInitiator(strings.ToLower(name)) {
			return strings.ToLower(name), nil
		}
		return name, config.CheckName(name)
	}
	k.check = func(file values, _ bool) error { return errorIf(len(file) == 0, "it names no timeout") }
	k.needs = func(o object) []path {
		if tune.IsInitiator(o.path[1]) {
			return nil
		}
		return []path{{"hosts", o.path[1]}}
	}

	return k
}

// timeouts returns a kind whose keys are set by one call, because some timeouts must be longer than others.
func timeouts(name string, pattern path, all []config.Timeout) *kind {
	set := call{fields: []string{"profile"}, send: func(ctx context.Context, c *api.Client, at path, v values) error {
		request := api.SetTunables{Host: strings.Join(at[1:], ""), Profile: v["profile"], Set: maps.Clone(v)}
		delete(request.Set, "profile")

		_, err := c.SetTunables(ctx, request)
		return err
	}}

	var keys []key
	for _, t := range all {
		keys = append(keys, key{field: t.Key, parse: timeoutParser(t)})
		set.fields = append(set.fields, t.Key)
	}

	return &kind{name: name, pattern: pattern, keys: keys, create: set, changes: []call{set}}
}

func poolBounds() *kind {
	set := postBy(func(ctx context.Context, c *api.Client, at path, b api.SetPoolBounds) (api.Pool, error) {
		b.Node, b.Pool = at[1], at[2]
		return c.SetPoolBounds(ctx, b)
	}, nil)

	return &kind{
		name: "pool", pattern: path{"pools", anyName, anyName},
		keys:   []key{sizeOrNone("size"), sizeOrNone("reserve")},
		create: set, changes: []call{set},
		check: func(file values, _ bool) error { return errorIf(len(file) == 0, "it names no size and no reserve") },
	}
}

func groupMembers() *kind {
	set := postBy(func(ctx context.Context, c *api.Client, at path, m api.NewGroupMember) (api.AddressGroup, error) {
		return c.SetGroupMember(ctx, at[1], at[2], m)
	}, nil).replacingAll().admittingHosts()

	return &kind{
		name: "address-group", pattern: path{"address_groups", anyName, anyName},
		keys: []key{
			{field: "addresses", form: list, parse: parseNetwork, isRequired: true},
			{field: "initiator", parse: input.Initiator},
		},
		create: set, changes: []call{set},
	}
}

func hosts() *kind {
	keys, calls := rowsOf(settings.OfHost)

	return &kind{
		name: "host", pattern: path{"hosts", anyName}, parseName: checkedBy(config.CheckName),
		keys: slices.Concat(
			[]key{{field: "iqns", form: list, parse: input.Initiator, isRequired: true}, sourceAddresses()},
			credentials("chap"), credentials("mutual"), keys),
		create:  post((*api.Client).AddHost, nil),
		changes: append(calls, postTo((*api.Client).SetHostLogin).admittingHosts()),
		check:   checkCredentials,
		needs:   groupsOf,
	}
}

// storage returns what volumes and shares have in common.
func storage(name, section string, create call, own ...key) *kind {
	keys, _ := rowsOf(settings.OfVolume)
	size := key{field: "size", parse: parseSize, show: showSize, isRequired: true, onlyGrows: true}

	return &kind{
		name: name, pattern: path{section, anyName}, parseName: checkedBy(catalog.CheckVolumeName),
		keys:   slices.Concat([]key{size}, keys, own),
		create: create,
		changes: []call{
			postTo((*api.Client).ResizeVolume), postTo((*api.Client).AddReplica), postTo((*api.Client).SetVolume),
		},
	}
}

// mirrored is the preset for a new volume, as in pmsapp volume create.
func mirrored() values { return values{"replicas": "2"} }

func volumes() *kind {
	return storage("volume", "volumes", post((*api.Client).CreateVolume, mirrored()),
		key{field: "logical_block", parse: settings.OneOf("512", "4096"), standard: "512"})
}

func shares() *kind {
	k := storage("share", "shares", post((*api.Client).CreateShare, mirrored()),
		key{field: "owner", parse: parseOwner, isStated: true},
		key{field: "mode", parse: parseMode, show: showMode, isStated: true})
	k.changes = append(k.changes, postTo((*api.Client).SetShareOwner))

	return k
}

func exports() *kind {
	paths, _ := settings.Named("paths")

	return &kind{
		name: "export", pattern: path{"volumes", anyName, "export"},
		keys: slices.Concat([]key{
			{field: "hosts", form: list, parse: checkedBy(config.CheckName), sentWith: []string{"initiators"}},
			{field: "read_only_hosts", form: list, parse: checkedBy(config.CheckName)},
			{field: "initiators", form: list, parse: input.Initiator, sentWith: []string{"hosts"}, keeps: "hosts"},
			flag("everybody"), sourceAddresses(), stated(flag("read_only")),
			{field: paths.Name, parse: paths.Parse, standard: paths.Default},
		}, credentials("chap")),
		create:  post((*api.Client).Export, nil),
		changes: []call{post((*api.Client).Export, values{"change": "true"})},
		check:   checkExport,
		stored:  storedExport,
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
			{field: "lun", parse: settings.Between(0, catalog.MaxLUN), isStated: true},
			stated(flag("read_only")),
		},
		create: post((*api.Client).MapLUN, nil), changes: []call{change},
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
			stated(flag("read_only")),
			{field: "squash", parse: squash, standard: string(catalog.SquashRoot), isStated: true},
			{field: "secure", parse: parseFlag, standard: "true", isStated: true},
			{field: "anon_uid", parse: id, standard: nobody()},
			{field: "anon_gid", parse: id, standard: nobody()},
			flag("manage_gids"),
		},
		create: set, changes: []call{set},
		needs: func(o object) []path { return []path{o.path[:2]} },
	}
}

func repositories() *kind {
	keyID, secretKey, passphrase := secretFile("key_id"), secretFile("secret_key"), secretFile("passphrase")
	keyID.sentWith, secretKey.sentWith = []string{secretKey.field}, []string{keyID.field}
	passphrase.isInitial = true

	return &kind{
		name: "repository", pattern: path{"repositories", anyName}, parseName: checkedBy(config.CheckName),
		keys: []key{
			{field: "address", parse: parseRepository, isRequired: true},
			{field: "node"}, passphrase, keyID, secretKey, secretFile("private_key"), {field: "fingerprint"},
			{field: "ca", parse: parseCA, sentWith: []string{keyID.field, secretKey.field}},
			flag("removable"),
			{field: "lock_days", parse: settings.CountOf(input.Days), isStated: true},
			{field: "verify_data", parse: settings.Between(0, 100), isStated: true},
			rate("limit"), rate("download_limit"),
		},
		create:  post((*api.Client).AddRepository, nil),
		changes: []call{postTo((*api.Client).SetRepository)},
	}
}

func schedules() *kind {
	keys := []key{
		{field: "volumes", form: list, parse: checkedBy(schedule.CheckPattern), isRequired: true},
		{field: "every_seconds", alias: "every", parse: parseInterval, show: showSeconds, isRequired: true},
		{field: "at", parse: parseTimeOfDay, standard: "00:00"},
		{field: "zone", parse: parseZone, standard: "UTC", isStated: true},
	}
	for _, rule := range []string{"last", "hourly", "daily", "weekly", "monthly", "yearly"} {
		keys = append(keys,
			key{field: "keep_" + rule, parse: settings.Between(0, math.MaxInt32), standard: "0", isStated: true})
	}

	return &kind{
		name: "schedule", pattern: path{"schedules", anyName},
		keys: append(keys, key{field: "lock_days", parse: settings.CountOf(input.Days), standard: "0"},
			key{field: "destinations", form: list}, flag("freeze"), flag("paused")),
		create:  post((*api.Client).CreateSchedule, nil),
		changes: []call{postTo((*api.Client).SetSchedule)},
		needs: func(o object) (all []path) {
			for _, name := range entriesOf(o.values["destinations"]) {
				all = append(all, path{"repositories", name})
			}
			return all
		},
	}
}

func receivers() *kind {
	change := postBy(func(ctx context.Context, c *api.Client, _ path, r api.NewReceiver) (api.Receiver, error) {
		r.Change, r.KeepURL = true, r.URL == ""

		return c.AddReceiver(ctx, r)
	}, nil)

	return &kind{
		name: "receiver", pattern: path{"receivers", anyName}, parseName: checkedBy(config.CheckName),
		keys: []key{
			{field: "form", parse: settings.OneOf(notify.Forms()...), isRequired: true},
			{field: "url", parse: parseServer, isRequired: true}, secretFile("url"),
			{field: "to"}, {field: "from"}, {field: "user"}, secretFile("secret"),
			{field: "token_url"}, {field: "client_id"}, secretFile("refresh_token"), {field: "ca", parse: parseCA},
			{field: "least", parse: parseLevel, standard: notify.Warning.String()}, flag("weekly"),
		},
		create:  post((*api.Client).AddReceiver, nil),
		changes: []call{change.replacingAll()},
	}
}

func accounts() *kind {
	password := secretFile("password")
	password.isInitial, password.isRequired = true, true // Users change their own passwords.

	return &kind{
		name: "user", pattern: path{"users", anyName}, parseName: checkedBy(users.CheckName),
		keys: []key{
			{field: "role", parse: settings.OneOf(users.Roles()...), isRequired: true, sentWith: []string{"prefix"}},
			{field: "prefix", sentWith: []string{"role"}}, password,
		},
		create:  post((*api.Client).AddUser, nil),
		changes: []call{postTo((*api.Client).SetRole)},
		check: func(file values, _ bool) error {
			if file["role"]+file["prefix"] == "" {
				return nil
			}
			return users.CheckRole(file["role"], file["prefix"])
		},
	}
}
