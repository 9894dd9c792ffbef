package targets

import (
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/remote"
)

// TestOwners: if several exports would have the same target name, the same one of them has it, in whatever order the
// catalog lists them.
func TestOwners(t *testing.T) {
	export := func(id byte, name string) Export { return Export{Volume: ids.Volume{15: id}, Name: name} }
	all := []Export{export(1, "VM1"), export(2, "vm1"), export(3, "Vm1"), export(4, "DB"), export(5, "Db"),
		export(6, "mail")}
	for range 3 {
		have, without := SplitByTargetOwner(all)
		names := func(all []Export) (out []string) {
			for _, e := range all {
				out = append(out, e.Name)
			}
			slices.Sort(out)
			return out
		}
		if got := names(have); !slices.Equal(got, []string{"DB", "mail", "vm1"}) {
			t.Errorf("a target have %v", got)
		}
		if got := names(without); !slices.Equal(got, []string{"Db", "VM1", "Vm1"}) {
			t.Errorf("none have %v", got)
		}
		all = append(all[2:], all[:2]...)
	}
}

// TestTargetNames: two names of volumes give one target if, and only if, they are equal but for their case; no volume
// has the target of a snapshot or one of ours; and the targets of names that all releases know are what they always
// were.
func TestTargetNames(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	// Few characters and the words of our own targets, so that names meet often.
	parts := []string{"a", "B", "1", "-", ".", "_", "_", "snapshot", "cluster", "node", strings.Repeat("x", 60)}
	name := func() string {
		for {
			var b strings.Builder
			for range 1 + r.IntN(6) {
				b.WriteString(parts[r.IntN(len(parts))])
			}
			if catalog.CheckVolumeName(b.String()) == nil {
				return b.String()
			}
		}
	}
	valid := regexp.MustCompile(`^iqn\.2026-11\.app\.pmsapp:[a-z0-9.:-]+$`)
	volumes, snapshots := map[string]string{}, map[string]bool{CommonName(ids.NewCluster()): true,
		remote.TargetName(ids.NewNode()): true}
	for range 30_000 {
		volume := name()
		target := TargetName(volume)
		if !valid.MatchString(target) || len(target) > maxTarget {
			t.Fatalf("%s has the target %s", volume, target)
		}
		if was := targetPrefix + strings.ToLower(volume); config.CheckName(volume) == nil && target != was {
			t.Fatalf("%s has the target %s, and had %s", volume, target, was)
		}
		if other, taken := volumes[target]; taken && !catalog.SameName(other, volume) {
			t.Fatalf("%s and %s have the target %s", other, volume, target)
		}
		volumes[target] = volume
		of := SnapshotTarget(volume, name(), ids.New(), func(string) bool { return r.IntN(2) == 0 })
		if !valid.MatchString(of) || len(of) > maxTarget {
			t.Fatalf("a snapshot of %s has the target %s", volume, of)
		}
		snapshots[of] = true
	}
	for target := range snapshots {
		if volume, taken := volumes[target]; taken {
			t.Errorf("volume %s has the target %s, which is no volume's", volume, target)
		}
	}
	for volume, want := range map[string]string{"VM1": "vm1", "vm-100-disk-0": "vm-100-disk-0", "db.2026": "db.2026",
		"vm_100_Disk": "-vm:100:disk"} {
		if got := TargetName(volume); got != targetPrefix+want {
			t.Errorf("%s has the target %s", volume, got)
		}
	}
}
