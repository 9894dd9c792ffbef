package extract

import (
	"context"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/storage/offline"
	"github.com/pmsapp/pmsapp/systemtest/rig/agedsite"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// pool runs a command as on a machine that is no node.
func pool(t *testing.T, args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), program.Build(t), append([]string{"pool"}, args...)...)
	cmd.Env, cmd.Stderr = []string{"PMSAPP_CONFIG=" + filepath.Join(t.TempDir(), "absent")}, &stderr

	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("pmsapp pool %v: %w\n%s%s", args, err, out, &stderr)
	}

	return string(out), err
}

// compare extracts a dataset, which has to be intact.
func compare(t *testing.T, site *agedsite.Site, disk, dataset string) error {
	to := filepath.Join(t.TempDir(), "out")
	defer os.RemoveAll(to)

	volume, snapshot, isSnapshot := strings.Cut(dataset, "@")
	args := []string{"extract", disk, volume, "--to", to}
	if isSnapshot {
		args = append(args, "--snapshot", snapshot)
	}

	if _, err := pool(t, args...); err != nil {
		return err
	}

	return site.Content(dataset).CompareCopy(to)
}

// checksum covers the bytes of a device, or all names and bytes in a directory.
func checksum(t *testing.T, disk string) uint32 {
	sum := crc32.NewIEEE()
	testsite.Must(t, filepath.WalkDir(disk, func(path string, entry fs.DirEntry, err error) error {
		fmt.Fprintln(sum, path)
		if err != nil || entry.IsDir() {
			return err
		}

		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()

		_, err = io.Copy(sum, f)

		return err
	}))

	return sum.Sum32()
}

// awaitCopy waits until the pools of both nodes have saved all names, and the present files of the share.
func awaitCopy(t *testing.T, site *agedsite.Site, marker string) {
	site.Snapshot(agedsite.IdleClone, marker)

	for _, node := range []int{agedsite.Node1, agedsite.Node2} {
		site.Retry("the pool's copy of the names", func(context.Context) error {
			disk := filepath.Join(t.TempDir(), "pool")
			if node == agedsite.Node1 {
				disk, _ = site.SaveDisk(site.Pool(node))
			} else if err := exec.Command("cp", "-r", site.Pool(node).Path, disk).Run(); err != nil {
				return err
			}
			defer os.RemoveAll(disk)

			if err := compare(t, site, disk, agedsite.IdleClone+"@"+marker); err != nil {
				return err
			}

			return compare(t, site, disk, agedsite.Share)
		})
	}
}

func TestOneDiskGivesAllDataBackAfterPowerCut(t *testing.T) {
	site := agedsite.New(t, agedsite.Options{})
	awaitCopy(t, site, "last")

	for _, node := range []int{agedsite.Node1, agedsite.Node2} {
		if _, err := pool(t, "inspect", site.Pool(node).Path); err == nil || !strings.Contains(err.Error(), "in use") {
			t.Errorf("expected the pool of a running node to be refused, got %v", err)
		}
	}

	site.WaitGuest()
	site.CutPower(agedsite.Node1, agedsite.Node2, agedsite.Witness)
	site.StopGuest()

	for _, node := range []int{agedsite.Node1, agedsite.Node2} {
		disk := site.Pool(node).Path
		before := checksum(t, disk)

		listing, err := pool(t, "inspect", disk)
		testsite.Must(t, err)
		t.Log(listing)

		for _, dataset := range site.Datasets() {
			for name := range strings.SplitSeq(dataset, "@") {
				if !strings.Contains(listing, name) {
					t.Errorf("expected %s in the listing, got %s", name, listing)
				}
			}
			if err := compare(t, site, disk, dataset); err != nil {
				t.Errorf("expected all acknowledged data of %s on node%d, got: %v", dataset, node+1, err)
			}
		}

		if after := checksum(t, disk); after != before {
			t.Errorf("expected %s to keep its checksum %x, got %x", disk, before, after)
		}
	}

	expectUnreadableBlockNamed(t, site)
}

func expectUnreadableBlockNamed(t *testing.T, site *agedsite.Site) {
	disk, bad := site.Pool(agedsite.Node1), agedsite.Address{Offset: 3 * agedsite.BlockSize}
	site.MakeUnreadable(disk, agedsite.IdleClone, bad)
	site.ForgetBlock(agedsite.IdleClone, bad)

	to := filepath.Join(t.TempDir(), "out")
	out, err := pool(t, "extract", disk.Path, agedsite.IdleClone, "--to", to)
	t.Log(err)
	if err == nil || !strings.Contains(out, "damaged: 4096 bytes at offset 12288") {
		t.Errorf("expected a failure that names the bad block, got %v: %s", err, out)
	}

	testsite.Must(t, site.Content(agedsite.IdleClone).CompareCopy(to))
}

// TestFilesAreUncertainWhileTheCopyCannotBeSaved also shows that the share goes on meanwhile.
func TestFilesAreUncertainWhileTheCopyCannotBeSaved(t *testing.T) {
	site := agedsite.New(t, agedsite.Options{})
	testsite.Must(t, site.WriteFile(agedsite.Share, "old", 0, 64<<10))
	awaitCopy(t, site, "last")

	disk := site.Pool(agedsite.Node2).Path
	testsite.Must(t, exec.Command("chattr", "+i", filepath.Join(disk, "metadata", "names")).Run())
	testsite.Must(t, exec.Command("sync", "-f", disk).Run())

	testsite.Must(t, site.RemoveFile(agedsite.Share, "old"))
	testsite.Must(t, site.WriteFile(agedsite.Share, "new", 0, 64<<10))

	site.Retry("only the deleted file to be uncertain", func(context.Context) error {
		copied := filepath.Join(t.TempDir(), "pool")
		defer os.RemoveAll(copied)

		if err := exec.Command("cp", "-r", disk, copied).Run(); err != nil {
			return err
		}
		if got, _ := uncertainFiles(t, copied); !slices.Equal(got, []string{"/old"}) {
			return fmt.Errorf("the uncertain files are %v", got)
		}

		return nil
	})

	site.CutPower(agedsite.Node2)
	testsite.Must(t, site.WriteFile(agedsite.Share, "missed", 0, 64<<10))
	site.Start(agedsite.Node2)
	site.WaitHealthy()
	site.CutPower(agedsite.Node2)

	if got, all := uncertainFiles(t, disk); all < 2 || len(got) != all {
		t.Errorf("expected all %d files to be uncertain after a resync, got %d", all, len(got))
	}
}

// uncertainFiles extracts the share. It returns the paths that are reported as uncertain, and the number of regular
// files. Symbolic links do not count, because they have no data blocks that another file could have reused.
func uncertainFiles(t *testing.T, disk string) (paths []string, files int) {
	dir := t.TempDir()
	out, failure := pool(t, "extract", disk, agedsite.Share, "--json", "--to", dir)

	var report struct {
		Findings []offline.Finding `json:"findings"`
	}
	if err := json.Unmarshal([]byte(out), &report); err != nil {
		t.Fatalf("expected a report, got %v", failure)
	}

	for _, f := range report.Findings {
		if f.Kind == offline.Uncertain && f.Path != "" {
			paths = append(paths, f.Path)
		}
	}

	testsite.Must(t, filepath.WalkDir(dir, func(_ string, entry os.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			files++
		}

		return err
	}))

	return paths, files
}
