package health

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// walksByGuide names, for each guide of the web interface, the test that walks through the states of its repair.
func walksByGuide() map[string]func(*testing.T) {
	return map[string]func(*testing.T){
		"replace-disk":     TestReplaceDeadDisk,
		"add-disk":         TestAddDiskToLowPool,
		"make-room":        TestFreeSpaceInFullPool,
		"move-replica":     TestMoveToOtherNode,
		"restart-all":      TestRollingRestart,
		"maintenance":      TestEndMaintenance,
		"add-node":         TestAddWitness,
		"replace-node":     TestReplaceDeadNode,
		"remove-node":      TestMoveToOtherNode,
		"hand-over":        TestHandOverForShares,
		"upgrade":          TestFinishUpgrade,
		"new-keys":         TestReplaceDeadNode,
		"back-up":          TestVerifyFindsCorruption,
		"restore":          TestRestoreVolume,
		"restore-guest":    TestRestoreGuest,
		"restore-all":      TestRestoreSite,
		"verify":           TestVerifyFindsCorruption,
		"ransomware":       TestRecoverFromRansomware,
		"go-alone":         TestRejoinAfterForcedQuorum,
		"meet":             TestMeetAtNewAddresses,
		"force":            TestForceOlderReplica,
		"force-all":        TestForceAllVolumes,
		"withdraw":         TestWithdrawAndDelete,
		"add-repository":   TestNewBackupDisk,
		"sheet":            TestNewBackupDisk,
		"schedule-backups": TestRestoreVolume,
		"catalog-sheet":    TestConfirmCatalogSheet,
		"encrypt-disks":    TestEncryptDisks,
		"new-disk-key":     TestChangeRecoveryKey,
		"disk-sheet":       nil, // it only prints, so the cluster has no other state afterwards
	}
}

// TestEveryGuideIsWalked reads the names of the guides from the tables of the view that lists them.
func TestEveryGuideIsWalked(t *testing.T) {
	_, tables, _ := strings.Cut(readFile(t, "../web/page/maintenance_view.js"), "/** @import")
	tables, _, _ = strings.Cut(tables, "export const guides")
	tables = regexp.MustCompile(`(?s)/\*.*?\*/`).ReplaceAllString(tables, "")
	key := regexp.MustCompile(`^\s*'?([a-z][a-z0-9-]*)'?\s*(?::|$)`)
	var guides []string
	for entry := range strings.FieldsFuncSeq(tables, func(r rune) bool { return strings.ContainsRune("{,}", r) }) {
		if m := key.FindStringSubmatch(entry); m != nil {
			guides = append(guides, m[1])
		}
	}
	slices.Sort(guides)
	if diff := cmp.Diff(slices.Sorted(maps.Keys(walksByGuide())), guides); diff != "" {
		t.Errorf("each guide needs a test that calls walkRepair (-walked +in the web interface):\n%s", diff)
	}
}
