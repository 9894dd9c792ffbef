package rotsim

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

// plantedFault takes a safeguard out of the product. In a source file the text right is replaced by the text wrong, in
// which ON is true while this fault is switched on, and SAME stands for the text right.
type plantedFault struct {
	name, verdict      string
	file, right, wrong string
}

var plantedFaults = []plantedFault{{
	name: "no undo log proves that a block is corrupt", verdict: verdictWrongBytes,
	file:  "replica/checksums_io.go",
	right: "s.Unwritten = r.unwrittenBlocks",
	wrong: "if !ON { SAME }",
}, {
	name: "a block that no member can read keeps the joiner out", verdict: verdictKeptOut,
	file:  "mirror/unreadable_blocks.go",
	right: "c.beginLostBlock(k)",
	wrong: "if ON { c.leaveOutBlock(k) } else { SAME }",
}, {
	name: "a joiner's proved copy repairs nothing", verdict: verdictNeedlessError,
	file:  "mirror/resync_lost_proof.go",
	right: "return data != nil &&",
	wrong: "return !ON && data != nil &&",
}, {
	name: "the member's hash alone proves the joiner's copy", verdict: verdictWrongBytes,
	file:  "mirror/resync_lost_proof.go",
	right: "case b.isUnwritten && c.hasHashOfMember(",
	wrong: "case (ON || b.isUnwritten) && c.hasHashOfMember(",
}}

func plantedChanges() (changes []program.Change) {
	for _, f := range plantedFaults {
		with := strings.NewReplacer("ON", fmt.Sprintf("altered(%q)", f.name), "SAME", f.right).Replace(f.wrong)
		changes = append(changes,
			program.Change{File: filepath.Join("../../../replication", f.file), Text: f.right, With: with})
	}

	return changes
}

// TestPlantedFaultsFitTheSources builds nothing, so the merge gate can notice a change that would break TestBites.
func TestPlantedFaultsFitTheSources(t *testing.T) { program.CheckChanges(t, plantedChanges()...) }

// TestBites builds the simulation once with all planted faults, and switches one on at a time.
func TestBites(t *testing.T) {
	const batch, maxSeeds = 20, 1000

	tests := program.BuildAlteredTests(t, ".", plantedChanges())

	for _, f := range plantedFaults {
		t.Run(f.name, func(t *testing.T) {
			for first := 1; first < maxSeeds; first += batch {
				cmd := exec.CommandContext(t.Context(), tests, "-test.run=^TestFixedSeeds$", "-test.timeout=5m",
					fmt.Sprint("-from=", first), fmt.Sprint("-seeds=", batch))
				cmd.Env = append(os.Environ(), "ALTERED="+f.name)
				output, _ := cmd.CombinedOutput() // The output has the verdict of each seed.

				if found := strings.Count(string(output), ": "+f.verdict+": "); found > 0 {
					t.Logf("%d of the seeds %d to %d say %q", found, first, first+batch-1, f.verdict)
					return
				}
			}

			t.Errorf("expected that one of %d seeds says %q, but none does", maxSeeds, f.verdict)
		})
	}
}
