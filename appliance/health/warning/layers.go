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
	Kind: "layer-full", Level: Critical, Delay: 1, View: "nodes", Topic: disks, Cases: []Case{
		{"Less than 2 % of the thin pool or zpool below a pool is free.", "Free space there, or enlarge it."}},
	part:     Layer.Title,
	brief:    fullLayerBrief,
	text:     func(s Subject, a Layer) string { return layerText(s, a, fullLayerBrief(s, a)) },
	effect:   whenLayerFull,
	resolved: "the layer below %s is no longer reported as almost full",
	steps:    layerSpaceSteps,
})

// LayerLow warns that the thin pool or zpool below a pool is low on space, before it is almost full.
var LayerLow = declare(declaration[Layer]{
	Kind: "layer-low", Level: Warn, Delay: 5, View: "nodes", Topic: disks, Cases: []Case{
		{"That layer, or its metadata, is at least 85 % full.", "Free space there, or enlarge it."}},
	part:     Layer.Title,
	brief:    lowLayerBrief,
	text:     func(s Subject, a Layer) string { return layerText(s, a, lowLayerBrief(s, a)) },
	effect:   noneSoFar + whenLayerFull,
	resolved: "the layer below %s is no longer reported as low on space",
	causes: func(s Subject, a Layer, _ Dependencies) []ID {
		return []ID{{Kind: LayerFull.Kind, Subject: s, Part: a.Title()}}
	},
	steps: layerSpaceSteps,
})

// LayerDegraded warns that a layer below a pool lacks a disk, or has failed.
var LayerDegraded = declare(declaration[Layer]{
	Kind: "layer-degraded", Level: Warn, Delay: 1, View: "nodes", Topic: disks, Cases: []Case{
		{"An md array or another layer below a pool lacks a disk, or fails.", "Repair it."}},
	Worse:    "It takes no writes.",
	part:     Layer.Title,
	severity: func(a Layer) int { return severityIf(a.State == api.LayerFailed) },
	brief:    degradedLayerBrief,
	text:     func(s Subject, a Layer) string { return layerText(s, a, degradedLayerBrief(s, a)) },
	effect:   stopsNone + "If the layer is lost, the data in this pool has one replica less.",
	resolved: "the layer below %s is no longer reported as degraded",
	steps: func(s Subject, a Layer) []Step {
		steps := []Step{step("See its state on "+s.Node+":", inspectLayerCommand(a)), readKernelLogStep(s.Node)}
		if a.Kind == api.LayerArray && a.State == api.LayerDegraded {
			steps = append(steps, step("Give the array a new disk, which erases that disk:",
				"mdadm "+humanize.Word("/dev/"+a.Name)+" --add NEW"))
		}
		if a.IsFailedThinPool() {
			steps = append(steps, repairThinPoolSteps(a)...)
		}

		return steps
	},
})

// LayerUnwatched warns that a node does not know how full the thin pool or zpool below a pool is.
var LayerUnwatched = declare(declaration[Layer]{
	Kind: "layer-unwatched", Level: Info, Delay: 15, View: "nodes", Topic: disks, Cases: []Case{
		{"The space below a pool is not known.", "`" + restartLayersCommand + "`"}},
	part:     Layer.Title,
	brief:    unwatchedLayerBrief,
	text:     func(s Subject, a Layer) string { return layerText(s, a, unwatchedLayerBrief(s, a)) },
	effect:   stopsNone + "The pool may have less free space than it shows.",
	resolved: "the layer below %s is watched again",
	steps: func(s Subject, _ Layer) []Step {
		return []Step{step("On "+s.Node+", see why the reports are missing, and restart their service:",
			"journalctl -u pmsapp-layers -e", restartLayersCommand),
			step("If an admin has turned the service off, allow it again first:", "systemctl unmask pmsapp-layers"),
			step("For a container, install that service on its host, as compose.storage.yaml describes.")}
	},
})

const (
	whenLayerFull        = "When the layer below the pool is full, guests can write nothing new."
	restartLayersCommand = "systemctl restart pmsapp-layers"
)

func layerSubject(s Subject, a Layer) string { return "the " + a.Title() + " on " + s.Node }

func layerText(s Subject, a Layer, b Brief) string {
	text := fmt.Sprintf("%s: the %s below it %s", s, a.Title(), b.Summary)
	if a.Size > 0 {
		text += fmt.Sprintf(" (%s free)", humanize.Bytes(a.Free))
	}

	return text + ". " + Problem{Do: b.Do, Command: b.Command}.Todo()
}

func fullLayerBrief(s Subject, a Layer) Brief {
	return layerSpaceBrief(s, a, textIf(a.IsFull(), "has run out of", "is almost out of"))
}

func lowLayerBrief(s Subject, a Layer) Brief { return layerSpaceBrief(s, a, "is low on") }

func layerSpaceBrief(s Subject, a Layer, verb string) Brief {
	name := humanize.Word(a.Name)

	var b Brief
	switch {
	case a.Kind == api.LayerZpool:
		b = NewBrief(verb+" space", "Delete other datasets or snapshots of ZFS there, or raise the quota.",
			"zfs list -r -o space,quota", name)
	case lacksMetadata(a):
		b = NewBrief(verb+" space for metadata", "Enlarge its metadata there.",
			"lvextend --poolmetadatasize +256M", name)
	default: // The rest of the volume group is left for metadata.
		b = NewBrief(verb+" space", "Delete or trim volumes or snapshots in it, or enlarge it there.",
			"lvextend --extents +90%FREE", name)
	}

	return b.WithSubject(layerSubject(s, a))
}

// lacksMetadata tells whether a thin pool that is short of something needs more metadata, rather than more data.
func lacksMetadata(a Layer) bool {
	return a.MetadataFillsFirst || !poolspace.IsLow(a.Size, a.Free, true)
}

func layerSpaceSteps(s Subject, a Layer) []Step {
	b := lowLayerBrief(s, a)
	steps := []Step{step("Log in to "+s.Node+". "+b.Do, b.Command),
		step("The trash and the snapshots of pmsApp take space there, too. Delete those that nobody needs.")}

	if a.Kind == api.LayerThinPool {
		steps = append(steps, step("If the volume group has no free space, first add a disk to it with vgextend."))
	}
	if a.Kind == api.LayerThinPool && a.MetadataFree == 0 {
		steps = append(steps, repairThinPoolSteps(a)...)
	}
	if a.Kind == api.LayerZpool && !a.Reserved {
		steps = append(steps, step("Then reserve the zvol's space, so that others cannot take it again:",
			"zfs set refreservation=auto "+humanize.Word(a.Zvol)))
	}

	return steps
}

func repairThinPoolSteps(a Layer) []Step {
	return []Step{
		step("If the thin pool stays read-only after its metadata was full, deactivate it, and repair it:",
			"lvconvert --repair "+humanize.Word(a.Name)),
		step("A repair can drop blocks without an error. So activate its volumes again, and then scrub each volume "+
			"that has a replica in the pool:", "pmsapp volume scrub VOLUME"),
	}
}

func degradedLayerBrief(s Subject, a Layer) Brief {
	var b Brief
	switch a.State {
	case api.LayerRebuilding:
		b = SelfHealing("is being rebuilt")
	case api.LayerFailed:
		b = NewBrief("takes no writes", "See its state there, and repair it.", inspectLayerCommand(a))
	default:
		b = NewBrief("lacks a disk", "See there which one, and replace it.", inspectLayerCommand(a))
	}

	return b.WithSubject(layerSubject(s, a))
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

func unwatchedLayerBrief(s Subject, a Layer) Brief {
	return NewBrief("is not watched", "Restart the service that reports its space there.",
		restartLayersCommand).WithSubject(layerSubject(s, a))
}
