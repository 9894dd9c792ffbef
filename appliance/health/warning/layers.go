package warning

import (
	"fmt"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/poolspace"
)

// This file defines the warnings about the layers below pools. The subject of each is a pool.

// Layer is a layer below a pool, and the arguments of these warnings.
type Layer api.PoolLayer

// Title names the layer for people.
func (l Layer) Title() string { return api.PoolLayer(l).Title() }

// IsFull tells whether the layer holds or refuses the writes that need space.
func (l Layer) IsFull() bool { return l.State == api.LayerFull }

// IsShort tells whether the layer has less space than the pool above it.
func (l Layer) IsShort() bool { return l.Limits || l.IsFull() }

// HasFillLevel tells whether Size and Free say how full the layer is. A quota or a reservation can make them
// meaningless for a zpool, so they count only while it is short of space.
func (l Layer) HasFillLevel() bool { return l.Size > 0 && (l.Kind != api.LayerZpool || l.IsShort()) }

// IsFaulty tells whether the layer lacks a disk, or has failed.
func (l Layer) IsFaulty() bool {
	return l.State == api.LayerDegraded || l.State == api.LayerRebuilding || l.State == api.LayerFailed
}

// IsFailedThinPool tells whether the layer is a thin pool that takes no writes. Its metadata may have been full.
func (l Layer) IsFailedThinPool() bool {
	return l.Kind == api.LayerThinPool && l.State == api.LayerFailed
}

// IsUnwatched tells whether the node has no recent report of the layer.
func (l Layer) IsUnwatched() bool { return l.State == api.LayerUnknown }

// LayerFull warns that the thin pool or zpool below a pool is full or almost full.
var LayerFull = declare(declaration[Layer]{
	Kind: "layer-full", Level: Critical, Delay: 1, View: "nodes", Topic: disks,
	Means:   "Less than 2 % of the thin pool or zpool below a pool is free.",
	Example: Layer{Kind: api.LayerThinPool, Name: "POOL", Size: 1},
	part:    Layer.Title,
	describe: func(s Subject, a Layer) description {
		return a.describeShortage(s, textIf(a.IsFull(), "has run out of", "is almost out of"))
	},
	effect:   whenLayerFull,
	resolved: "the layer below %s is no longer reported as almost full",
})

// LayerLow warns that the thin pool or zpool below a pool is low on space, before it is almost full.
var LayerLow = declare(declaration[Layer]{
	Kind: "layer-low", Level: Warn, Delay: 5, View: "nodes", Topic: disks,
	Means: "That layer, or its metadata, is at least 85 % full.", Example: None{},
	part:     Layer.Title,
	describe: func(s Subject, a Layer) description { return a.describeShortage(s, "is low on") },
	effect:   noneSoFar + whenLayerFull,
	resolved: "the layer below %s is no longer reported as low on space",
	causes: func(s Subject, a Layer, _ Dependencies) []ID {
		return []ID{{Kind: LayerFull.Kind, Subject: s, Part: a.Title()}}
	},
})

// LayerDegraded warns that a layer below a pool lacks a disk, or has failed.
var LayerDegraded = declare(declaration[Layer]{
	Kind: "layer-degraded", Level: Warn, Delay: 1, View: "nodes", Topic: disks,
	Means:    "An md array or another layer below a pool lacks a disk, or fails.",
	Example:  Layer{Kind: api.LayerArray, Name: "ARRAY"},
	Worse:    "It takes no writes.",
	part:     Layer.Title,
	severity: func(a Layer) int { return severityIf(a.State == api.LayerFailed) },
	describe: describeDegradedLayer,
	effect:   stopsNone + "If the layer is lost, the data in this pool has one replica less.",
	resolved: "the layer below %s is no longer reported as degraded",
})

// LayerUnwatched warns that a node does not know how full the thin pool or zpool below a pool is.
var LayerUnwatched = declare(declaration[Layer]{
	Kind: "layer-unwatched", Level: Info, Delay: 15, View: "nodes", Topic: disks,
	Means: "The space below a pool is not known.",
	part:  Layer.Title,
	describe: func(s Subject, a Layer) description {
		return a.describe(s, "is not watched",
			detail("See on "+s.Node+" why the reports are missing", "journalctl -u pmsapp-layers -e"),
			advise("Restart the service that reports it on "+s.Node, "systemctl restart pmsapp-layers"),
			detail("If an admin has turned the service off, allow it again first", "systemctl unmask pmsapp-layers"),
			detail("For a container, install that service on its host, as compose.storage.yaml describes"))
	},
	effect:   stopsNone + "The pool may have less free space than it shows.",
	resolved: "the layer below %s is watched again",
})

const whenLayerFull = "When the layer below the pool is full, guests can write nothing new."

func (l Layer) describe(pool Subject, summary string, steps ...Step) description {
	text := fmt.Sprintf("%s: the %s below it %s", pool, l.Title(), summary)
	if l.Size > 0 {
		text += " (" + humanize.Bytes(l.Free) + " free)"
	}

	return description{summary: summary, who: "the " + l.Title() + " on " + pool.Node, text: text, steps: steps}
}

func (l Layer) describeShortage(pool Subject, verb string) description {
	summary, name := verb+" space", humanize.Word(l.Name)

	var first Step
	switch {
	case l.Kind == api.LayerZpool:
		first = advise("On "+pool.Node+", delete other datasets or snapshots of ZFS, or raise the quota",
			"zfs list -r -o space,quota "+name)
	case lacksMetadata(l):
		summary += " for metadata"
		first = advise("Enlarge its metadata on "+pool.Node, "lvextend --poolmetadatasize +256M "+name)
	default: // The rest of the volume group is left for metadata.
		first = advise("Delete or trim volumes or snapshots in it, or enlarge it on "+pool.Node,
			"lvextend --extents +90%FREE "+name)
	}

	steps := []Step{first,
		detail("The trash and the snapshots of pmsApp take space there, too. Delete those that nobody needs")}
	if l.Kind == api.LayerThinPool {
		steps = append(steps, detail("If the volume group has no free space, first add a disk to it with vgextend"))
	}
	if l.Kind == api.LayerThinPool && l.MetadataFree == 0 {
		steps = append(steps, repairThinPoolSteps(l)...)
	}
	if l.Kind == api.LayerZpool && !l.Reserved {
		steps = append(steps, detail("Then reserve the zvol's space, so that others cannot take it again",
			"zfs set refreservation=auto "+humanize.Word(l.Zvol)))
	}

	return l.describe(pool, summary, steps...)
}

// lacksMetadata tells whether a thin pool that is short of something needs more metadata, rather than more data.
func lacksMetadata(a Layer) bool {
	return a.MetadataFillsFirst || !poolspace.IsLow(a.Size, a.Free, true)
}

func repairThinPoolSteps(a Layer) []Step {
	return []Step{
		detail("If the thin pool stays read-only after its metadata was full, deactivate it, and repair it",
			"lvconvert --repair "+humanize.Word(a.Name)),
		detail("A repair can drop blocks without an error. So activate its volumes again, and then scrub each volume "+
			"that has a replica in the pool", "pmsapp volume scrub VOLUME"),
	}
}

func describeDegradedLayer(s Subject, a Layer) description {
	inspect := inspectLayerCommand(a)

	var d description
	switch a.State {
	case api.LayerRebuilding:
		d = a.describe(s, "is being rebuilt", detail("See its state on "+s.Node, inspect))
		d.isSelfHealing = true
	case api.LayerFailed:
		d = a.describe(s, "takes no writes", advise("See its state on "+s.Node+", and repair it", inspect))
	default:
		d = a.describe(s, "lacks a disk", advise("See on "+s.Node+" which one, and replace it", inspect))
	}

	d.steps = append(d.steps, readKernelLogStep(s.Node))
	if a.Kind == api.LayerArray && a.State == api.LayerDegraded {
		d.steps = append(d.steps, detail("Give the array a new disk, which erases that disk",
			"mdadm "+humanize.Word("/dev/"+a.Name)+" --add NEW"))
	}
	if a.IsFailedThinPool() {
		d.steps = append(d.steps, repairThinPoolSteps(a)...)
	}

	return d
}

func inspectLayerCommand(a Layer) string {
	switch a.Kind {
	case api.LayerArray:
		return "mdadm --detail " + humanize.Word("/dev/"+a.Name)
	case api.LayerZpool:
		return "zpool status " + humanize.Word(a.Name)
	}

	return "lvs -o +lv_health_status " + humanize.Word(a.Name)
}
