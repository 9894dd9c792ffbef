package warning

import (
	"fmt"
	"strings"
)

const (
	maxUnmerged     = 3 // up to this many similar warnings keep a line each
	maxNamedVolumes = 3 // how many further volumes the text of a merged warning names
)

// similarityKey is what similar warnings have in common: everything but the name of their volume.
type similarityKey struct {
	ID
	severity int
	args     string
	isMuted  bool
}

func similarityKeyOf(w Warning) similarityKey {
	w.Subject.Name = ""
	return similarityKey{w.ID, w.Severity, fmt.Sprintf("%#v", w.Args), !w.MutedUntil.IsZero()}
}

// Merge collapses warnings that differ only in their volume into a single warning, if there are more than maxUnmerged
// of them. The merged warning is the first of the group, and names the other volumes in Likewise and in its text. It
// has no remedy, because a remedy would fix only one volume.
func Merge(all []Warning) (merged []Warning) {
	volumes := map[similarityKey][]string{}
	for _, w := range all {
		if w.Subject.Type == OfVolume {
			like := similarityKeyOf(w)
			volumes[like] = append(volumes[like], w.Subject.Name)
		}
	}
	for _, w := range all {
		switch alike := volumes[similarityKeyOf(w)]; {
		case len(alike) <= maxUnmerged:
			merged = append(merged, w)
		case alike[0] == w.Subject.Name:
			w.Likewise, w.Remedy = alike[1:], nil
			w.Text += describeSimilar(w.Likewise)
			merged = append(merged, w)
		}
	}
	return merged
}

func describeSimilar(volumes []string) string {
	names := strings.Join(volumes[:min(len(volumes), maxNamedVolumes)], ", ")
	if len(volumes) > maxNamedVolumes {
		names += ", ..."
	}
	return fmt.Sprintf(" (the same for %d other volumes: %s)", len(volumes), names)
}
