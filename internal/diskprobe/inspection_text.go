package diskprobe

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/pmsapp/pmsapp/internal/disksignature"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// Line is a line of the description of a source.
type Line struct{ Label, Text string }

// Lines describes the source for people. The texts have names from the image, which a terminal must escape.
func (in *Inspection) Lines() (lines []Line) {
	add := func(label, format string, a ...any) { lines = append(lines, Line{label, fmt.Sprintf(format, a...)}) }

	add("source", "%s (%s)", in.Chain[0].File, cmp.Or(in.Format, "format unclear"))
	for _, parent := range in.Chain[1:] {
		if parent.Reference == "" {
			add("parent", "%s (%s)", parent.File, parent.Format)
		} else {
			add("parent", "%s (%s), in place of %s", parent.File, parent.Format, parent.Reference)
		}
	}

	if in.Size > 0 {
		add("size", "%s (%d bytes)", humanize.Size(in.Size), in.Size)
		add("sector size", "%d bytes", in.Sector)
		add("content", "%s", in.describeContent())
	}

	for _, p := range in.Partitions {
		add("partition", "%s at %s: %s", humanize.Size(p.Size), humanize.Size(p.Offset),
			cmp.Or(p.Content, "not recognized"))
	}

	if in.source.IsFolderHidden {
		add("folder", "not seen, so a newer snapshot there is not noticed")
	}

	if len(in.Unreadable) > 0 {
		add("unreadable", "%s beside it; a snapshot there is not noticed", humanize.Names(in.Unreadable))
	}

	for _, o := range in.Objections {
		if o.OverriddenBy == "" {
			add("objection", "%s", o.Fact)
		} else {
			add("objection", "%s; %s overrides that", o.Fact, o.OverriddenBy)
		}
	}

	return lines
}

func (l Layout) describeContent() string {
	switch {
	case l.Table != "":
		return "a partition table (" + l.Table + ")"
	case l.Content != "":
		return l.Content + ", without partitions"
	}

	return "not recognized"
}

// Refusal says why the source is refused, what to do instead, and which flag overrides that. It is empty if no
// objection stands.
func (in *Inspection) Refusal() string {
	var parts []string
	for _, o := range in.Standing() {
		override := "--force imports it nevertheless"
		if o.onlyAsRaw {
			override = "--format raw copies it as it is"
		}

		parts = append(parts, fmt.Sprintf("%s: %s (%s)", o.Fact, o.Advice, override))
	}

	return strings.Join(parts, "; also, ")
}

// Caveats returns what a user must know before deleting the original, although the import is not refused. The parameter
// block is the logical block size of the volume.
func (in *Inspection) Caveats(block int) (caveats []string) {
	for _, o := range in.Objections {
		caveats = append(caveats, o.Fact)
	}

	if len(in.Unreadable) > 0 {
		caveats = append(caveats, "a newer snapshot would not be noticed in "+humanize.Names(in.Unreadable)+
			", which could not be read")
	}

	for _, name := range in.withSnapshots {
		caveats = append(caveats, fmt.Sprintf("%q contains snapshots, and only the present state is imported "+
			"(qemu-img convert -l NAME extracts one)", name))
	}

	for i, parent := range in.Chain[1:] {
		if parent.Reference != "" && parent.Size < in.Chain[i].Size && parent.Format != VMDK {
			caveats = append(caveats, fmt.Sprintf("the parent %q was found by its name alone and is smaller than its "+
				"child, which is right only if the disk was enlarged", parent.File))
		}
	}

	switch {
	case !in.IsRecognized():
		caveats = append(caveats, "no partition table or file system was recognized in it")
	case in.end() > in.Size:
		caveats = append(caveats, "its last partition reaches beyond its end, so it may be cut off")
	case in.statedSize > in.Size:
		caveats = append(caveats, fmt.Sprintf("it has only %d of the %d bytes for which its content is made, so it "+
			"may be cut off, and a guest may find no data on it", in.Size, in.statedSize))
	case in.Content == disksignature.LUKS || in.Content == disksignature.BitLocker:
		caveats = append(caveats, "it is encrypted with "+in.Content+", so the guest needs its key")
	}

	if block != in.Sector && (in.Table != "" || in.statedSector != 0) {
		caveats = append(caveats, fmt.Sprintf("it is made for sectors of %d bytes, and the volume has %d, so a guest "+
			"may not find its partitions", in.Sector, block))
	}

	return caveats
}
