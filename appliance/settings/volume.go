package settings

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strconv"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// volumeRows returns the settings of volumes and shares.
func volumeRows() []Row {
	return []Row{{
		Name: "note", Title: "the note of", Scope: OfVolume, Fields: "Volume.Note", Example: "it's Anna's",
		Read:    func(o Owner) string { return o.Volume.Note },
		Show:    func(o Owner, out *api.Volume) { out.Note = o.Volume.Note },
		Command: setNote, Line: volumeSet("note"),
		Restore: AtCreation,
	}, {
		Name: "labels", Title: "the labels of", Scope: OfVolume, Fields: "Volume.Labels",
		Default: "{}", Example: `{"owner":"web"}`,
		Read:    func(o Owner) string { return boolValue(len(o.Volume.Labels) > 0, asJSON(o.Volume.Labels), "{}") },
		Show:    func(o Owner, out *api.Volume) { out.Labels = o.Volume.Labels },
		Command: setLabels, Line: labelsLine,
		Restore: AtCreation,
	}, {
		Name: "use", Title: "the use of", Scope: OfVolume, Fields: "Volume.Use",
		Default: api.UseUnknown, Example: api.UseShared,
		Read: useOf, Show: showUse, Command: setUse, Line: volumeSet("use"),
		Parse:   OneOf(api.UseShared, api.UseExclusive, api.UseUnknown),
		Restore: ByCommand,
	}, {
		Name: "class", Title: "the class of", Scope: OfVolume, Fields: "Volume.Class",
		Default: api.AnyClass, Example: catalog.SSD,
		Read:    func(o Owner) string { return cmp.Or(o.Volume.Class, api.AnyClass) },
		Show:    func(o Owner, out *api.Volume) { out.Class = o.Volume.Class },
		Command: setClass, Line: volumeSet("class"),
		Cloned: true, Inherit: func(clone *catalog.Volume, source catalog.Volume) { clone.Class = source.Class },
		Restore: AtCreation, Why: "this cluster has too few pools of that class, so any pool is used",
	}, {
		Name: "server", Title: "the server of", Scope: OfVolume, Fields: "Volume.Server Volume.WithLeader",
		Default: auto, Example: "node2",
		Read: serverOf, Show: showServer, Command: setServer, Line: volumeSet("server"),
		Restore: ByCommand,
	}, {
		Name: "durability", Title: "the durability of", Scope: OfVolume, Fields: "Volume.Memory",
		Default: api.Disk, Example: api.Memory,
		Read:    durabilityOf,
		Show:    func(o Owner, out *api.Volume) { out.Durability = durabilityOf(o) },
		Command: setDurability, Line: volumeSet("durability"), Parse: OneOf(api.Disk, api.Memory),
		Cloned: true, Inherit: func(clone *catalog.Volume, source catalog.Volume) { clone.Memory = source.Memory },
		Restore: AtCreation,
	}, {
		Name: "replicas", Title: "the number of replicas of", Scope: OfVolume, Fields: "Volume.Wanted", Default: "0",
		Parse: Between(1, catalog.MaxReplicas),
		Read:  func(o Owner) string { return strconv.Itoa(replicasOf(o.Volume)) },
		Has: func(o Owner, value string) bool {
			n, _ := strconv.Atoi(value)
			return replicasOf(o.Volume) >= n
		},
		Show:   func(o Owner, out *api.Volume) { out.Wanted = o.Volume.Wanted },
		Line:   func(o Owner, _ string) string { return commandLine("volume replica add", o.Name) },
		Cloned: true, Inherit: func(clone *catalog.Volume, source catalog.Volume) { clone.Wanted = replicasOf(source) },
		Restore: AtCreation, Why: "this cluster has too few storage nodes for all of them",
	}, {
		Name: "scratch", Title: "the mark as a scratch volume of", Scope: OfVolume, Fields: "Volume.Scratch",
		Default: "false", Parse: Switch("true", "false"),
		Read: func(o Owner) string { return strconv.FormatBool(o.Volume.Scratch) },
		Show: func(o Owner, out *api.Volume) { out.Scratch = o.Volume.Scratch },
		// a volume that hosts have used cannot become a scratch volume
		Line:    func(Owner, string) string { return "" },
		Restore: AtCreation, Why: "it goes to the trash when it is deleted",
	}, quotasRow()}
}

// These are the special values of the settings that otherwise name a node: a volume's serving node, and the node that
// runs on a host's machine.
const (
	auto   = "auto"   // the cluster decides
	leader = "leader" // whichever node leads
)

// volumeSet returns a function for Row.Line, which builds the CLI command `pmsapp volume set` with the named flag.
func volumeSet(name string) func(Owner, string) string {
	return func(o Owner, value string) string { return commandLine("volume set", o.Name) + quotedFlag(name, value) }
}

func replicasOf(v catalog.Volume) int { return cmp.Or(v.Wanted, v.StayingReplicas()) }

// setNote sets a volume's note. If the labels change too, setLabels sets both: the note and the labels share one size
// limit, so they need one catalog command.
func setNote(_ context.Context, c Change) (catalog.Body, error) {
	if _, both := c.With["labels"]; both {
		return nil, nil
	}
	return catalog.SetLabels{Volume: c.Volume.ID, Note: &c.Value}, nil
}

func setLabels(_ context.Context, c Change) (catalog.Body, error) {
	change := catalog.SetLabels{Volume: c.Volume.ID}
	if note, both := c.With["note"]; both {
		change.Note = &note
	}
	if json.Unmarshal([]byte(c.Value), &change.Labels) != nil {
		return nil, api.Errorf(api.ErrInvalid.In("labels"), "", "labels: %.40q is no JSON object of texts", c.Value)
	}
	return change, nil
}

func labelsLine(o Owner, value string) string {
	var labels map[string]string
	_ = json.Unmarshal([]byte(value), &labels) // what cannot be read is left out
	text := commandLine("volume set", o.Name)
	for _, name := range slices.Sorted(maps.Keys(labels)) {
		text += quotedFlag("label", name+"="+labels[name])
	}
	return text
}

func useOf(o Owner) string { return cmp.Or(string(o.Volume.Use), api.UseUnknown) }

func showUse(o Owner, out *api.Volume) {
	if !o.Volume.Share {
		out.Use = useOf(o)
	}
}

func setUse(_ context.Context, c Change) (catalog.Body, error) {
	if _, err := c.isOn("use", api.UseShared, api.UseExclusive); err != nil {
		return nil, err
	}
	if c.Volume.Share {
		return nil, api.Errorf(api.ErrConflict.In("use"), "", "%s is a share, which is always shared", c.Name)
	}
	return catalog.SetUse{Volume: c.Volume.ID, Use: catalog.UseMode(c.Value)}, nil
}

func setClass(ctx context.Context, c Change) (catalog.Body, error) {
	class, err := c.Checks.ClassFor(ctx, c.Value, replicasOf(c.Volume))
	if err != nil || class == "" && c.Volume.Class == "" {
		return nil, err
	}
	return catalog.SetVolumeClass{Volume: c.Volume.ID, Class: class}, nil
}

// serverOf returns a volume's chosen serving node. A removed node counts as no choice, because its name could not be
// set again.
func serverOf(o Owner) string {
	return cmp.Or(o.State.Nodes[o.Volume.Server].Name, boolValue(o.Volume.WithLeader, leader, auto))
}

func showServer(o Owner, out *api.Volume) {
	if out.WithLeader = o.Volume.WithLeader; !o.Volume.Server.IsZero() {
		out.Server = cmp.Or(o.State.Nodes[o.Volume.Server].Name, o.Volume.Server.String())
	}
}

func setServer(_ context.Context, c Change) (catalog.Body, error) {
	switch c.Value {
	case "":
		return nil, api.Errorf(api.ErrInvalid.In("server"), "", "server: the name of a node, leader or auto is missing")
	case leader, auto:
		return catalog.SetServer{Volume: c.Volume.ID, WithLeader: c.Value == leader}, nil
	}
	n, err := c.storageNode("server", "name a storage node: pmsapp node list shows them")
	if err != nil {
		return nil, err
	}
	return catalog.SetServer{Volume: c.Volume.ID, Server: n.ID}, c.Checks.MayServe(c.State, c.Volume, n)
}

// storageNode returns the node that the value names. If that node is a witness, it returns an error with the given
// hint.
func (c Change) storageNode(key, hint string) (catalog.Node, error) {
	n, err := c.Checks.Named(c.Value)
	switch {
	case err != nil:
		return n, api.Errorf(api.ErrNotFound.In(key), "pmsapp node list shows them", "there is no node %.100q", c.Value)
	case n.Witness:
		return n, api.Errorf(api.ErrConflict.In(key), hint, "%s is a witness, which never serves volumes", n.Name)
	}
	return n, nil
}

func durabilityOf(o Owner) string { return boolValue(o.Volume.Memory, api.Memory, api.Disk) }

// InMemory reads the durability of a new volume. It returns true for "memory", and false for "disk" or an empty text.
func InMemory(durability string) (bool, error) {
	switch durability {
	case "", api.Disk:
		return false, nil
	case api.Memory:
		return true, nil
	}
	return false, api.Errorf(api.ErrInvalid.In("durability"), "", "durability: %.20q is neither %s nor %s", durability,
		api.Disk, api.Memory)
}

func setDurability(_ context.Context, c Change) (catalog.Body, error) {
	if c.Value == "" {
		return nil, api.Errorf(api.ErrInvalid.In("durability"), "", "durability: name %s or %s", api.Disk, api.Memory)
	}
	memory, err := InMemory(c.Value)
	return catalog.SetDurability{Volume: c.Volume.ID, Memory: memory}, err
}
