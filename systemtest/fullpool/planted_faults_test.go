package fullpool

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

const repository = "../.."

// plantedFault is a bug in a write or a rollback in place, and the test that must notice it. In the source file, the
// text right is replaced by the text wrong, in which ON is true while this fault is switched on. It must otherwise
// behave as the text right, which SAME stands for.
type plantedFault struct {
	name, test         string
	file, right, wrong string
}

func (f plantedFault) change() program.Change {
	with := strings.NewReplacer("ON", `altered("`+f.name+`")`, "SAME", f.right).Replace(f.wrong)

	return program.Change{File: filepath.Join(repository, f.file), Text: f.right, With: with}
}

func changesOf(faults []plantedFault) (changes []program.Change) {
	for _, fault := range faults {
		changes = append(changes, fault.change())
	}

	return changes
}

// sameHandles needs a daemon to be noticed. Either of the two safeguards that it removes makes old handles stale.
var sameHandles = []program.Change{{
	File: filepath.Join(repository, "appliance/volumes/sharetree/stager.go"),
	Text: ".WithNewGeneration(binary.BigEndian.Uint32(id[:])))",
	With: "); _ = binary.BigEndian",
}, {
	File: filepath.Join(repository, "appliance/hosts/shares/exports.go"),
	Text: ", HandleMask: v.HandleMask}",
	With: "}",
}}

// TestPlantedFaultsFitTheSources builds nothing, so the merge gate can notice a change that would break TestBites.
func TestPlantedFaultsFitTheSources(t *testing.T) {
	program.CheckChanges(t, sameHandles...)

	for _, faults := range plantedFaults() {
		program.CheckChanges(t, changesOf(faults)...)
	}
}

// TestBites builds the tests of each package once, with all its faults, and switches one fault on at a time.
func TestBites(t *testing.T) {
	all := plantedFaults()
	for _, pkg := range slices.Sorted(maps.Keys(all)) {
		t.Run(filepath.Base(pkg), func(t *testing.T) { expectNoticed(t, filepath.Join(repository, pkg), all[pkg]) })
	}

	t.Run("handles", func(t *testing.T) {
		if err := useDiscardedHandle(t, program.BuildChanged(t, sameHandles...)); err != nil {
			t.Errorf("expected that the old handle finds the new file without a new generation, got %v", err)
		}
	})
}

// expectNoticed checks that the tests of the package in a directory pass without a fault, and fail with each.
func expectNoticed(t *testing.T, dir string, faults []plantedFault) {
	tests := program.BuildAlteredTests(t, dir, changesOf(faults))
	run := func(test, fault string) string {
		cmd := exec.CommandContext(t.Context(), tests, "-test.run=^("+test+")$", "-test.timeout=5m", "-test.v")
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "ALTERED="+fault)
		output, _ := cmd.CombinedOutput() // The output has the verdict of each test.

		return string(output)
	}

	var names []string
	for _, fault := range faults {
		names = append(names, fault.test)
	}

	faultless := run(strings.Join(names, "|"), "")
	for _, fault := range faults {
		if !strings.Contains(faultless, "--- PASS: "+fault.test+" ") {
			t.Errorf("expected that %s passes without a fault, got:\n%s", fault.test, run(fault.test, ""))
			continue
		}

		output := run(fault.test, fault.name)
		if !strings.Contains(output, "--- FAIL: "+fault.test+" ") {
			t.Errorf("%s: expected that %s fails, got:\n%s", fault.name, fault.test, output)
			continue
		}

		t.Logf("%s: noticed by %s", fault.name, fault.test)
	}
}
