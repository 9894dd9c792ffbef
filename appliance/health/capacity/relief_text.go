package capacity

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/replication/placement"
)

// maxMovesText is the length up to which a step names the volumes and nodes of its moves. A headline has to be short.
const maxMovesText = 120

// Step returns the relief in full sentences, and the command for it.
func (r Relief) Step() (do, command string) {
	node, pool := r.state.NodeName(r.Pool.Node), humanize.Word(r.Pool.Path)

	why := ""
	if r.Outgrown.Name != "" {
		why = "One volume needs a larger pool. "
	}

	switch r.Way {
	case AwaitMoves:
		return "Wait for the replicas that are moving away.", "pmsapp task list"
	case RaiseSize:
		return "Raise the size of the pool of " + node + " to " + r.Size() + ".",
			fmt.Sprintf("pmsapp pool set %s %s --size %dM", node, pool, r.Bytes>>20)
	case EnlargeLayer:
		return r.layerStep(node)
	case MoveReplicas:
		return r.describeMoves(), "pmsapp pool rebalance"
	case ExtendPool:
		return why + "Extend the pool of " + node + " by a disk of at least " + r.Size() + ".",
			"pmsapp pool extend " + node + " " + pool + " DISK"
	case JoinEmpty:
		return why + "Remove the empty pools of " + node + ", and join their disks.",
			"pmsapp pool join " + node + " DISK DISK"
	case JoinAll:
		return "Remove the empty and the full pool of " + node + ", and join their disks. Its copies are rebuilt.",
			"pmsapp pool join " + node + " DISK DISK"
	case ReplaceDisk:
		return "Enlarge the pool to " + r.Size() + ", or replace it by a disk of at least that size.",
			"pmsapp pool replace " + node + " " + pool + " NEW"
	}

	do, command = why+"Add "+r.Disk()+" to "+node, "pmsapp pool add PATH --node "+node
	if why != "" {
		do += ", or join new disks"
	}
	if r.Class != "" {
		command += " --class " + r.Class
	}

	return do + ".", command
}

// Size returns Bytes as an admin would write it.
func (r Relief) Size() string {
	size, units := float64(r.Bytes)/(1<<20), []string{"MiB", "GiB", "TiB"}
	for ; size >= 1024 && len(units) > 1; units = units[1:] {
		size /= 1024
	}

	return fmt.Sprint(math.Ceil(10*size)/10, " ", units[0])
}

// Disk describes the disk that AddDisk needs.
func (r Relief) Disk() string {
	if r.Class != "" {
		return "a disk of class " + r.Class + " and at least " + r.Size()
	}

	return "a disk of at least " + r.Size()
}

func (r Relief) layerStep(node string) (do, command string) {
	layer, name := r.Pool.Layer, humanize.Word(r.Pool.Layer.Name)

	switch {
	case layer.IsZpool:
		return "Free " + r.Size() + " in the " + layer.Title + " on " + node + ", or raise the quota.",
			"zfs list -r -o space,quota " + name
	case layer.LacksMetadata:
		return "Enlarge the metadata of the " + layer.Title + " on " + node + ".",
			"lvextend --poolmetadatasize +256M " + name
	}

	return "Enlarge the " + layer.Title + " on " + node + " by " + r.Size() + ".",
		fmt.Sprintf("lvextend --size +%dM %s", r.Bytes>>20, name)
}

// describeMoves names the volumes that move and their new nodes, or counts them if that would be too long.
func (r Relief) describeMoves() string {
	var volumes, targets []string
	for _, m := range r.Moves {
		volumes = append(volumes, r.state.Volumes[m.Volume].Name)

		target := r.state.NodeName(m.To.Node)
		if m.IsWithinNode() {
			target = "another disk of " + target
		}
		if !slices.Contains(targets, target) {
			targets = append(targets, target)
		}
	}

	end := "."
	if slices.ContainsFunc(r.Moves, func(m placement.Move) bool { return m.SlowsDown }) {
		end = ", although that is slower."
	}
	if slices.ContainsFunc(r.Moves, func(m placement.Move) bool { return m.RoomsGained < 0 }) {
		end = ", although replicas then share a room."
	}

	counted := fmt.Sprint(len(volumes), " ", humanize.Plural(volumes, "replica", "replicas"))
	for _, what := range []string{humanize.Listed(volumes, "and"), counted} {
		if text := "Move " + what + " to " + humanize.Listed(targets, "and") + end; len(text) <= maxMovesText {
			return text
		}
	}

	return "Move " + counted + " to disks that have space" + end
}

// StepForNeed is like Step, for a result of ReliefFor.
func (r Relief) StepForNeed() (do, command string) {
	do, command = r.Step()
	if r.Way == MoveReplicas {
		m, st := r.Moves[0], r.state
		command = fmt.Sprintf("pmsapp volume replica move %s --from %s --to %s --pool %s", st.Volumes[m.Volume].Name,
			st.NodeName(m.From.Node), st.NodeName(m.To.Node), humanize.Word(st.View().PoolPath(m.To.Pool)))
	}

	return do, command
}

// sentence returns a result of ReliefFor with its command, for the hint of a refusal.
func (r Relief) sentence() string {
	do, command := r.StepForNeed()
	if r.Way == EnlargeLayer {
		do = "The pool has only what its layer has left now, even if that can grow by itself. " + do
	}
	if bound := r.Pool.TightestBound(); bound != "" {
		do = "The pool stops at " + bound + ". " + do
	}

	return strings.TrimSuffix(do, ".") + ": " + command + "."
}

// Hint says in a clause how an operation that has run out of space gets what it lacks, in the fullest of some pools.
// The reserve for hosts is added if the pool has lost some of it.
func (c Cluster) Hint(places []catalog.Place, need Need) string {
	p, isKnown := Fullest(places, c.Pools)
	if !isKnown {
		return "free " + Relief{Bytes: withMargin(max(need.Lacks, fullBelow))}.Size() + " in each of its pools"
	}

	need.Lacks += max(-c.Unclaimed(p), 0)
	todo := strings.TrimSuffix(c.ReliefFor(p, need).sentence(), ".")

	return fmt.Sprintf("pool %s of %s needs more space. %s", p.Path, c.nodeOf(p), todo)
}
