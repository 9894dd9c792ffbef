package sitefile

import (
	"context"
	"math"
	"slices"
	"strconv"
	"sync"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/monitor/notify"
	"github.com/pmsapp/pmsapp/appliance/settings"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/input"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

// kinds returns all kinds, in the order of the file and of the steps. An object needs only those of earlier kinds.
var kinds = sync.OnceValue(func() []*kind {
	return []*kind{
		clusterSettings(), clusterTimeouts(), virtualAddress(), nodes(), powerSupplies(), poolBounds(), repositories(),
		groupMembers(), hosts(), hostTimeouts(), volumes(), exports(), mappings(), shares(), shareRules(),
		schedules(), receivers(), heartbeat(), catalogCopies(), accounts(),
	}
})

// Keys returns each key of the file after the name of its kind, as in "volume size".
func Keys() (all []string) {
	for _, kind := range kinds() {
		for _, k := range kind.keys {
			all = append(all, kind.name+" "+k.name())
		}
	}

	return all
}

// rowsOf returns the keys for the rows of the table of settings, and the calls of those that have their own.
func rowsOf(scope settings.Scope, isShare bool) (keys []key, calls []call) {
	for _, row := range settings.Rows(scope) {
		if !row.IsInFile() || (row.OnlyShares && !isShare) {
			continue
		}

		k := key{field: row.Name, alias: row.FileKey, parse: row.Parse, standard: row.Default}
		switch {
		case row.Name == "replicas":
			k.standard, k.onlyGrows = "", true
		case row.Name == "resync_limit":
			k = rate(row.Name)
		case row.Name == "use":
			k.isKept = true
		case row.Name == "scratch":
			k.isQuiet = true
		case row.Default == "{}":
			k.form, k.none = table, none
		case row.Default == "":
			k.none, k.mayBeEmpty = none, scope == settings.OfVolume
		}
		keys = append(keys, k)

		if row.Send != nil {
			send := func(ctx context.Context, c *api.Client, at path, v values) ([]string, error) {
				return nil, row.Send(ctx, c, at[len(at)-1], v[row.Name])
			}
			calls = append(calls, call{fields: []string{row.Name}, send: send})
		}
	}

	return keys, calls
}

func clusterSettings() *kind {
	keys, calls := rowsOf(settings.OfCluster, false)

	return &kind{name: "settings", pattern: path{"settings"}, keys: keys, changes: calls, isPermanent: true}
}

func poolBounds() *kind {
	set := postBy(func(ctx context.Context, c *api.Client, at path, b api.SetPoolBounds) (api.Pool, error) {
		b.Node, b.Pool = at[1], at[2]
		return c.SetPoolBounds(ctx, b)
	}, nil)

	return &kind{
		name: "pool", pattern: path{"pools", anyName, anyName},
		parseName: func(name string) (string, error) { return input.DiskPath(name), nil },
		keys:      []key{sizeOrNone("size"), sizeOrNone("reserve")},
		create:    set, changes: []call{set},
		check: func(file values, _ bool) error { return errorIf(len(file) == 0, "it names no size and no reserve") },
	}
}

// storage returns what volumes and shares have in common.
func storage(name, section string, create call, own ...key) *kind {
	keys, _ := rowsOf(settings.OfVolume, name == "share")
	size := key{field: "size", parse: parseSize, show: showSize, isRequired: true, onlyGrows: true}

	return &kind{
		name: name, pattern: path{section, anyName}, parseName: checkedBy(catalog.CheckVolumeName),
		keys:   slices.Concat([]key{size}, keys, own),
		create: create,
		changes: []call{
			postTo((*api.Client).ResizeVolume), postTo(addReplicas), postTo((*api.Client).SetVolume),
		},
	}
}

// addReplicas repeats the call that adds one replica. It does nothing once the volume has enough.
func addReplicas(c *api.Client, ctx context.Context, name string, r api.NewReplica) (v api.Volume, err error) {
	for range r.Replicas - 1 {
		if v, err = c.AddReplica(ctx, name, r); err != nil {
			break
		}
	}

	return v, err
}

// mirrored is the preset for a new volume.
func mirrored() values { return values{"replicas": strconv.Itoa(api.DefaultReplicas)} }

func volumes() *kind {
	return storage("volume", "volumes", post((*api.Client).CreateVolume, mirrored()),
		key{field: "logical_block", parse: settings.OneOf("512", "4096"), standard: "512", isQuiet: true})
}

func shares() *kind {
	k := storage("share", "shares", post((*api.Client).CreateShare, mirrored()),
		key{field: "owner", parse: parseOwner},
		key{field: "mode", parse: parseMode, show: showMode})
	k.changes = append(k.changes, postTo((*api.Client).SetShareOwner))
	k.keys[slices.IndexFunc(k.keys, func(k key) bool { return k.field == "use" })].isQuiet = true

	return k
}

func repositories() *kind {
	keyID, secretKey, passphrase := secretFile("key_id"), secretFile("secret_key"), secretFile("passphrase")
	keyID.sentWith, secretKey.sentWith = []string{secretKey.field}, []string{keyID.field}
	passphrase.isInitial = true

	privateKey := optionalSecret("private_key")
	privateKey.isKept, privateKey.scheme = true, "sftp:"

	return &kind{
		name: "repository", pattern: path{"repositories", anyName}, parseName: checkedBy(config.CheckName),
		keys: []key{
			{field: "address", parse: parseRepository, isRequired: true},
			{field: "node"}, passphrase, keyID, secretKey, privateKey,
			{field: "fingerprint", none: none, isKept: true, scheme: "sftp:"},
			{field: "ca", parse: parseCA, sentWith: []string{keyID.field, secretKey.field}, none: none, isKept: true,
				scheme: "s3:"},
			flag("removable"),
			{field: "lock_days", parse: settings.CountOf(input.Days)},
			{field: "verify_data", parse: settings.Between(0, 100)},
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
		{field: "zone", parse: parseZone, standard: "UTC"},
	}
	for _, rule := range []string{"last", "hourly", "daily", "weekly", "monthly", "yearly"} {
		keys = append(keys,
			key{field: "keep_" + rule, parse: settings.Between(0, math.MaxInt32), standard: "0"})
	}

	return &kind{
		name: "schedule", pattern: path{"schedules", anyName},
		keys: append(keys, key{field: "lock_days", parse: settings.CountOf(input.Days), standard: "0"},
			key{field: "destinations", form: list, none: none}, flag("freeze"), flag("paused")),
		create: post((*api.Client).CreateSchedule, nil),
		changes: []call{postTo((*api.Client).SetSchedule).adapting(func(v, _ values) {
			replaceNone(v, "destinations", "backup_to", api.NoRepository)
		})},
		remove: removal(func(ctx context.Context, c *api.Client, at path) (any, error) {
			return nil, c.DeleteSchedule(ctx, at[1])
		}),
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
			{field: "to", none: none}, {field: "from", none: none}, {field: "user", none: none},
			optionalSecret("secret"),
			{field: "token_url", none: none}, {field: "client_id", none: none}, optionalSecret("refresh_token"),
			{field: "ca", parse: parseCA, none: none},
			{field: "least", parse: parseLevel, standard: notify.Warning.String()}, flag("weekly"),
		},
		create: post((*api.Client).AddReceiver, nil),
		changes: []call{change.replacingAll().adapting(func(v, _ values) {
			replaceNone(v, "secret", "drop_secrets", "true")
			replaceNone(v, "refresh_token", "drop_secrets", "true")
		})},
		remove: removal(func(ctx context.Context, c *api.Client, at path) (any, error) {
			return nil, c.RemoveReceiver(ctx, at[1])
		}),
	}
}
