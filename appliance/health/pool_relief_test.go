package health

import (
	"errors"
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/appliance/storage/rebalance"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/poolspace"
	"github.com/pmsapp/pmsapp/replication/placement"
	"github.com/pmsapp/pmsapp/replication/replica"
)

var fullSites = flag.Uint64("full-sites", 100, "how many generated sites follow the advice for a full pool")

// The admin of each site reads the problem, and types its command with a disk of exactly the size that it names.
func TestAdviceForAFullPoolIsAcceptedAndLetsGuestsWrite(t *testing.T) {
	followed := map[string]int{}

	for seed := range *fullSites {
		s := generateFullSite(seed)

		for range len(s.disks) {
			problem := s.problemOfFullPool()
			if problem == nil {
				break
			}

			before := len(s.almostFullDisks())
			command, err := s.follow(problem)
			followed[command]++

			if after := len(s.almostFullDisks()); err == nil && after >= before {
				err = fmt.Errorf("%d disks are almost full, after %d before", after, before)
			}
			if err != nil {
				t.Errorf("site %d: expected help from %q, but %v", seed, problem.Text+" "+problem.Todo(), err)
				break
			}
		}

		for _, v := range s.volumes {
			if !t.Failed() && s.writable(v) < gib {
				t.Errorf("site %d: expected that %s can write after the advice, got %d bytes", seed, v.name,
					s.writable(v))
			}
		}
	}

	t.Log(followed)
	for _, command := range []string{"pool add", "pool rebalance", "pool extend", "pool join", "lvextend"} {
		if followed[command] == 0 {
			t.Errorf("expected some site to be advised %q, got only %v", command, followed)
		}
	}
}

func TestRebalancingTwiceNeverMovesAReplicaBack(t *testing.T) {
	for seed := range *fullSites {
		s := generateFullSite(seed)
		left := map[[2]ids.ID]bool{}

		for moves := s.facts().Space().PlanMoves(); len(moves) > 0; moves = s.facts().Space().PlanMoves() {
			for _, m := range moves {
				if left[[2]ids.ID{ids.ID(m.Volume), ids.ID(m.To.Pool)}] {
					t.Fatalf("site %d: expected that no replica returns to a pool, got %+v", seed, m)
				}
				left[[2]ids.ID{ids.ID(m.Volume), ids.ID(m.From.Pool)}] = true
			}

			if err := s.rebalance(); err != nil {
				t.Fatalf("site %d: %v", seed, err)
			}
		}
	}
}

func TestAdviceForACopyThatWaitsForSpaceHasTheSizeOfThePool(t *testing.T) {
	s := &modelSite{storageNodes: 2, hasWitness: true}
	on := []*modelDisk{s.addDisk(ids.Node{1}, 400*gib, catalog.SSD), s.addDisk(ids.Node{2}, 100*gib, catalog.SSD)}
	s.volumes = []*modelVolume{{id: ids.Volume{1}, name: "vm", size: 60 * gib, data: 60 * gib, on: on}}

	f := s.facts()
	f.Used = capacity.UsedFrom(map[ids.Node][]replica.SpaceUsage{{}: {
		{Volume: ids.Volume{1}, Pool: on[0].Pool, Data: 60 * gib, Undo: 90 * gib, Points: map[ids.ID]int64{}},
		{Volume: ids.Volume{1}, Pool: on[1].Pool, Data: 60 * gib}}})

	for _, w := range []warning.Warning{
		warning.SnapshotCopies.About(warning.Volume("vm"), warning.Transfer{To: "node2", WaitsForSpace: true}),
		warning.ResyncStuck.About(warning.Replica("vm", "node2"), warning.StuckResync{Cause: "full"}),
	} {
		p := f.Judge([]warning.Warning{w}).Problems[0]
		if p.Command != "pmsapp pool replace node2 /dev/disk2 NEW" || !strings.Contains(p.Do, "to 190 GiB") {
			t.Errorf("%s: expected a pool of 190 GiB for node2, got %q", w.Kind, p.Todo())
		}
	}
}

func (s *modelSite) problemOfFullPool() *warning.Problem {
	f := s.facts()
	for _, p := range f.Judge(Warnings(f)).Problems {
		if p.Cause.Kind == warning.PoolFull.Kind {
			return p
		}
	}

	return nil
}

func (s *modelSite) almostFullDisks() []*modelDisk {
	return slices.DeleteFunc(slices.Clone(s.disks), func(d *modelDisk) bool {
		return !poolspace.InHostReserve(d.usable(), s.free(d))
	})
}

var namedSize = regexp.MustCompile(`(?:at least|by) ([0-9.]+) ([MGT])iB`)

// sizeIn returns the size that an advice names, less what a pool needs for itself.
func sizeIn(advice string) int64 {
	match := namedSize.FindStringSubmatch(advice)
	if match == nil {
		return 0
	}

	number, _ := strconv.ParseFloat(match[1], 64)

	return int64(0.98 * number * float64(int64(1)<<(20+10*strings.Index("MGT", match[2]))))
}

// follow does what a problem advises, and lets the leader move replicas as it does by itself.
func (s *modelSite) follow(p *warning.Problem) (command string, err error) {
	full := s.disks[slices.IndexFunc(s.disks, func(d *modelDisk) bool { return d.path == p.Cause.Subject.Name })]
	words := strings.Fields(p.Command)
	if len(words) == 0 {
		return "", errors.New("it has no command")
	}

	if command = words[0]; command == "pmsapp" {
		command = words[1] + " " + words[2]
	}

	switch command {
	case "pool rebalance":
		err = s.rebalance()
	case "pool add":
		if words[5] != p.Cause.Subject.Node || sizeIn(p.Do) == 0 {
			return command, errors.New("it lacks the node or the size")
		}
		s.addDisk(full.Node, sizeIn(p.Do), full.class)
	case "pool extend":
		full.size += sizeIn(p.Do)
	case "pool join":
		err = s.join(full, reliefOf(p.Cause).CanRebuild)
	case "lvextend":
		full.layer += sizeIn(p.Do)
	case "volume purge", "volume list":
		s.volumes = slices.DeleteFunc(s.volumes, func(v *modelVolume) bool {
			return v.isDeleted && (words[3] == v.name || words[3] == "--trash")
		})
	case "snapshot delete":
		s.volumes[slices.IndexFunc(s.volumes, func(v *modelVolume) bool { return v.name == words[3] })].kept = 0
	default:
		err = errors.New("that command is not known")
	}

	if err == nil && (command == "pool add" || command == "pool join") {
		err = s.letLeaderMove()
	}

	return command, err
}

// rebalance runs the command. The model checks each move by itself, too, and frees no space before all copies fit.
func (s *modelSite) rebalance() error {
	space := s.facts().Space()
	moves, incoming := space.PlanMoves(), map[ids.Pool]int64{}
	if refused := space.Placement().Plan(placement.Moves(moves)).Refused; len(refused) > 0 {
		return fmt.Errorf("the command refuses its own plan: %+v", refused)
	}

	for _, m := range moves {
		v, to := s.volume(m.Volume), s.disk(m.To.Pool)
		incoming[to.Pool] += v.data + v.kept
		if incoming[to.Pool] > s.free(to)-poolspace.HostReserve(to.usable()) {
			return fmt.Errorf("%s has no space for %s", to.path, v.name)
		}
	}

	for _, m := range moves {
		if err := s.move(m.Volume, m.From.Pool, m.To.Pool); err != nil {
			return err
		}

		var promised int64
		for _, v := range s.volumesOn(s.disk(m.To.Pool)) {
			if !v.isDeleted {
				promised += v.size
			}
		}
		if promised > 2*s.disk(m.To.Pool).usable() {
			return fmt.Errorf("%s is over-subscribed", s.disk(m.To.Pool).path)
		}
	}

	return nil
}

func (s *modelSite) volume(id ids.Volume) *modelVolume {
	return s.volumes[slices.IndexFunc(s.volumes, func(v *modelVolume) bool { return v.id == id })]
}

func (s *modelSite) disk(id ids.Pool) *modelDisk {
	return s.disks[slices.IndexFunc(s.disks, func(d *modelDisk) bool { return d.Pool == id })]
}

func (s *modelSite) move(volume ids.Volume, from, to ids.Pool) error {
	v, old, target := s.volume(volume), s.disk(from), s.disk(to)
	hasReplica := slices.ContainsFunc(v.on, func(d *modelDisk) bool { return d != old && d.Node == target.Node })
	if hasReplica || v.class != "" && v.class != target.class {
		return fmt.Errorf("%s may not lie on %s", v.name, target.path)
	}

	v.on[slices.Index(v.on, old)] = target

	return nil
}

// join makes one pool of the empty disks beside a full one, and perhaps of that one, too.
func (s *modelSite) join(full *modelDisk, withFull bool) error {
	var size, count int64
	s.disks = slices.DeleteFunc(s.disks, func(d *modelDisk) bool {
		isAlike := d.Node == full.Node && d.class == full.class && d.layer == 0 &&
			strings.HasPrefix(d.path, "/dev/disk")
		if !isAlike || len(s.volumesOn(d)) > 0 {
			return false
		}

		size, count = size+d.size, count+1

		return true
	})

	isLost := slices.ContainsFunc(s.volumesOn(full), func(v *modelVolume) bool { return len(v.on) == 1 })

	switch {
	case withFull && (count == 0 || isLost), !withFull && count < 2:
		return errors.New("these disks cannot be joined")
	case withFull:
		full.size += size
	default:
		s.addDisk(full.Node, size, full.class)
	}

	return nil
}

// letLeaderMove makes the moves within nodes that the leader begins by itself.
func (s *modelSite) letLeaderMove() error {
	for {
		plan := new(rebalance.Planner).Decide(s.facts().Space())
		if len(plan.Commands) == 0 {
			return nil
		}

		for _, command := range plan.Commands {
			m := command.(catalog.MoveToPool)
			if err := s.move(m.Volume, m.From, m.To); err != nil {
				return err
			}
		}
	}
}
