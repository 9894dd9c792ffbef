package settings

import (
	"cmp"
	"context"
	"slices"
	"strconv"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/input"
)

// clusterRows returns the settings of the cluster. The API calls that change these settings are handled in the packages
// of the subsystems, and not here. The catalog checks the range of each number when it applies the command.
func clusterRows() []Row {
	return slices.Concat(limitRows(), listRows(), switchRows(), listeningRows(), monitoringRows(), certificateRows(),
		overrideRows())
}

// limitRows returns the rows for the hosts' profile, the timeouts, and the limits on over-subscription, snapshot locks
// and resync speed.
func limitRows() []Row {
	return []Row{{
		Name: "profile", Title: "the profile of the hosts", Scope: OfCluster, Fields: "Tunables.Profile",
		Example: "proxmox",
		Read:    func(o Owner) string { return o.State.Tunables.Profile },
		Command: setProfile, Line: lineWithArgument("tune profile"),
		Restore: ByCommand,
	}, {
		Name: "timeouts", Title: "the timeouts", Scope: OfCluster, Fields: "Tunables.Set Tunable.Key Tunable.Value",
		Example: "hosts.noop_interval=17s",
		Read:    timeoutsOf, Command: setTimeouts, Line: timeoutsLine,
		Restore: ByCommand,
	}, {
		Name: "over_subscription", Title: "the limit of over-subscription", Scope: OfCluster,
		Fields: "SpaceSettings.OverSubscription", Default: "file", Example: "5",
		Read: overSubscriptionOf, Command: setOverSubscription, Line: lineWithFlag("cluster space",
			"over-subscription"),
		Parse: parseOverSubscription, Send: sendBy((*api.Client).SetSpace, overSubscriptionRequest),
		Restore: ByCommand,
	}, {
		Name: "lock_days", Title: "the longest lock of operators", Scope: OfCluster, Fields: "PermissionRules.LockDays",
		Default: strconv.Itoa(*catalog.NewRules().LockDays), Example: "90",
		Read: func(o Owner) string { return strconv.Itoa(o.State.Rules.LongestLock()) },
		Command: intCommand(func(_ Change, days int64) catalog.Body {
			return catalog.SetRules{LockDays: new(int(days))}
		}),
		Line:  lineWithFlag("user rules", "lock-days"),
		Parse: CountOf(input.Days),
		Send: sendBy((*api.Client).SetRules, func(days string) api.SetRules {
			return api.SetRules{LockDays: new(int(numberIn(days)))}
		}),
		Restore: ByCommand,
	}, {
		Name: "resync_limit", Title: "the speed limit of resyncs and scrubs", Scope: OfCluster,
		Fields:  "ResyncLimits.Limit",
		Default: "0", Example: "52428800", // bytes in a second
		Read: func(o Owner) string { return strconv.FormatInt(o.State.Resync.Limit, 10) },
		Command: intCommand(func(c Change, limit int64) catalog.Body {
			return catalog.SetResync{Resync: catalog.ResyncLimits{Paused: c.State.Resync.Paused, Limit: limit}}
		}),
		Line: func(_ Owner, value string) string {
			limit, _ := strconv.ParseInt(value, 10, 64)
			return commandLine("resync limit", strconv.FormatInt((limit+1<<20-1)>>20, 10))
		},
		Parse: CountOf(input.BytesPerSecond),
		Send: sendBy((*api.Client).SetThrottle, func(limit string) api.SetThrottle {
			return api.SetThrottle{Limit: new(numberIn(limit))}
		}),
		Restore: ByCommand,
	}}
}

// DiskEncryption is the name of the row for the encryption of the disks.
const DiskEncryption = "disk_encryption"

// switchRows returns the settings that are on or off.
func switchRows() []Row {
	return []Row{{
		Name: "resync_paused", Title: "the pause of resyncs and scrubs", Scope: OfCluster,
		Fields:  "ResyncLimits.Paused",
		Default: "false",
		Read:    func(o Owner) string { return strconv.FormatBool(o.State.Resync.Paused) },
		Line:    func(Owner, string) string { return commandLine("resync pause") },
		Restore: LeftOut, Why: "no replica of the restored volumes would be repaired",
	}, {
		Name: "leader_beside", Title: "the move of the leader to the busiest host's machine", Scope: OfCluster,
		Fields: "LeaderAffinity.On", Default: "off", Example: "on",
		Read:    func(o Owner) string { return boolValue(o.State.LeaderAffinity.On, "on", "off") },
		Command: boolCommand("on", "off", func(on bool) catalog.Body { return catalog.SetLeaderAffinity{On: on} }),
		Line:    lineWithArgument("leader affinity"),
		Parse:   Switch("on", "off"), Send: sendBy((*api.Client).SetBeside, meansOn), FileKey: "leader_affinity",
		Restore: ByCommand,
	}, {
		Name: "trash", Title: "the rule for the trash", Scope: OfCluster, Fields: "SpaceSettings.ReclaimTrash",
		Default: api.TrashKeeps, Example: api.TrashGivesWay,
		Read: func(o Owner) string { return boolValue(o.State.Space.ReclaimTrash, api.TrashGivesWay, api.TrashKeeps) },
		Command: boolCommand(api.TrashGivesWay, api.TrashKeeps, func(on bool) catalog.Body {
			return catalog.SetSpace{ReclaimTrash: &on}
		}),
		Line:    lineWithFlag("cluster space", "trash"),
		Parse:   OneOf(api.TrashKeeps, api.TrashGivesWay),
		Send:    sendBy((*api.Client).SetSpace, func(rule string) api.SetSpace { return api.SetSpace{Trash: rule} }),
		Restore: ByCommand, Caution: "deleted volumes are purged early when a pool needs their space",
	}, {
		Name: "delete_for_good", Title: "the right to purge", Scope: OfCluster, Fields: "PermissionRules.AdminsPurge",
		Default: api.ByAdmins, Example: api.ByOperators,
		Read:  func(o Owner) string { return boolValue(o.State.Rules.AdminsPurge, api.ByAdmins, api.ByOperators) },
		Line:  lineWithFlag("user rules", "permanent-delete"),
		Parse: OneOf(api.ByAdmins, api.ByOperators), FileKey: "permanent_delete",
		Send: sendBy((*api.Client).SetRules, func(by string) api.SetRules {
			return api.SetRules{DeleteForGood: by}
		}),
		Restore: LeftOut, Why: "a repository must not decide who may purge volumes and delete backups",
	}, {
		Name: "second_factor", Title: "the requirement of a second factor", Scope: OfCluster,
		Fields: "PermissionRules.SecondFactor", Default: "off", Example: "on",
		Read:  func(o Owner) string { return boolValue(o.State.Rules.SecondFactor, "on", "off") },
		Line:  lineWithArgument("second-factor require"),
		Parse: Switch("on", "off"), Send: sendBy((*api.Client).RequireSecondFactor, meansOn),
		Restore: LeftOut, Why: noAccess,
	}, {
		Name: "encryption", Title: "the encryption between replicas", Scope: OfCluster,
		Fields:  "ReplicaTLS.Unencrypted",
		Default: "on", Example: "off",
		Read:  func(o Owner) string { return boolValue(o.State.ReplicaTLS.Unencrypted, "off", "on") },
		Line:  lineWithArgument("encryption traffic"),
		Parse: Switch("on", "off"), Send: sendBy((*api.Client).EncryptTraffic, meansOn), FileKey: "traffic_encryption",
		Restore: LeftOut, Why: "a repository must not switch the encryption off",
	}, {
		Name: "guest_compression", Title: "the compression of guests' data on encrypted links", Scope: OfCluster,
		Fields:  "ReplicaTLS.CompressesGuests",
		Default: "off", Example: "on",
		Read:  func(o Owner) string { return boolValue(o.State.ReplicaTLS.CompressesGuests, "on", "off") },
		Line:  lineWithArgument("encryption guest-compression"),
		Parse: Switch("on", "off"), Send: sendBy((*api.Client).CompressGuests, meansOn),
		Restore: LeftOut, Why: "a repository must not weaken the encryption",
	}, {
		Name: DiskEncryption, Title: "the encryption of the disks", Scope: OfCluster, Fields: "DiskEncryption.Key",
		Default: "off",
		Read:    func(o Owner) string { return boolValue(o.State.DiskEncryption.IsOn(), "on", "off") },
		Line:    func(Owner, string) string { return commandLine("encryption on") },
		Restore: LeftOut, Why: "it needs a new recovery sheet, and blank disks",
	}, {
		Name: "key_server", Title: "the key server for the disks", Scope: OfCluster,
		Fields: "DiskEncryption.Server KeyServer.Node KeyServer.URL KeyServer.Key",
		Read: func(o Owner) string {
			return cmp.Or(o.State.DiskEncryption.Server.URL, o.State.DiskEncryption.Server.Node)
		},
		Line:    lineWithFlag("encryption on", "key-server"),
		Restore: LeftOut, Why: "a repository must not decide who unlocks the nodes",
	}}
}

// lineWithArgument returns a function for Row.Line, which builds a CLI command with the setting's value as its
// argument.
func lineWithArgument(command string) func(Owner, string) string {
	return func(_ Owner, value string) string { return commandLine(command, value) }
}

// lineWithFlag returns a function for Row.Line, which builds a CLI command with the setting's value in the named flag.
func lineWithFlag(command, name string) func(Owner, string) string {
	return func(_ Owner, value string) string { return commandLine(command) + quotedFlag(name, value) }
}

// boolCommand returns a function for Row.Command, which parses a setting with two possible values and builds its
// catalog command.
func boolCommand(on, off string, command func(on bool) catalog.Body) func(context.Context, Change) (catalog.Body,
	error) {
	return func(_ context.Context, c Change) (catalog.Body, error) {
		is, err := c.isOn("value", on, off)
		return command(is), err
	}
}

// intCommand returns a function for Row.Command, which parses an integer setting and builds its catalog command.
func intCommand(command func(Change, int64) catalog.Body) func(context.Context, Change) (catalog.Body, error) {
	return func(_ context.Context, c Change) (catalog.Body, error) {
		n, err := strconv.ParseInt(c.Value, 10, 64)
		if err != nil {
			return nil, api.Errorf(api.ErrInvalid, "", "%.40q is no whole number", c.Value)
		}
		return command(c, n), nil
	}
}

// unlimited is the value of the setting over_subscription that lets any amount be provisioned in a pool.
const unlimited = "none"

func overSubscriptionOf(o Owner) string {
	return overSubscriptionValue(o.State.Space.OverSubscription)
}

func overSubscriptionValue(x *float64) string {
	if x == nil {
		return "file"
	}
	return boolValue(*x == 0, unlimited, strconv.FormatFloat(*x, 'g', -1, 64))
}

// overSubscriptionIn returns the limit that a value stands for. It is nil if the configuration file decides.
func overSubscriptionIn(value string) (limit *float64, err error) {
	if value != "file" {
		limit = new(float64)
		*limit, err = strconv.ParseFloat(boolValue(value == unlimited, "0", value), 64)
	}
	if err != nil {
		return nil, api.Errorf(api.ErrInvalid, "", "%.40q is no number", value)
	}
	return limit, nil
}

func parseOverSubscription(text string) (string, error) {
	limit, err := overSubscriptionIn(text)
	return overSubscriptionValue(limit), err
}

func overSubscriptionRequest(value string) api.SetSpace {
	limit, _ := overSubscriptionIn(value) // parseOverSubscription has checked it.
	return api.SetSpace{OverSubscription: limit, FromFile: limit == nil}
}

func setOverSubscription(_ context.Context, c Change) (catalog.Body, error) {
	limit, err := overSubscriptionIn(c.Value)
	return catalog.SetSpace{OverSubscription: limit, FromFile: limit == nil}, err
}
