package lvm

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// pvs and lvs are in the form in which LVM 2.03 prints them. sda is a disk of the machine, and sdb a LUN.
const (
	pvs = `{"report": [{"pv": [
{"pv_name":"/dev/sda", "vg_name":"pve", "vg_uuid":"a", "vg_attr":"wz--n-", "vg_free":"17175674880"},
{"pv_name":"/dev/sda", "vg_name":"full", "vg_uuid":"b", "vg_attr":"wz--n-", "vg_free":"4194304"},
{"pv_name":"/dev/sda", "vg_name":"used", "vg_uuid":"c", "vg_attr":"wz--n-", "vg_free":"17175674880"},
{"pv_name":"/dev/sda", "vg_name":"", "vg_uuid":"", "vg_attr":"", "vg_free":"17175674880"},
{"pv_name":"/dev/sdb", "vg_name":"half", "vg_uuid":"d", "vg_attr":"wz--n-", "vg_free":"17175674880"},
{"pv_name":"/dev/sda", "vg_name":"half", "vg_uuid":"d", "vg_attr":"wz--n-", "vg_free":"17175674880"},
{"pv_name":"/dev/sda", "vg_name":"twin", "vg_uuid":"e", "vg_attr":"wz--n-", "vg_free":"17175674880"},
{"pv_name":"/dev/sda", "vg_name":"twin", "vg_uuid":"f", "vg_attr":"wz--n-", "vg_free":"17175674880"},
{"pv_name":"/dev/sda", "vg_name":"partial", "vg_uuid":"g", "vg_attr":"wz-pn-", "vg_free":"17175674880"},
{"pv_name":"/dev/sda", "vg_name":"shared", "vg_uuid":"h", "vg_attr":"wz--ns", "vg_free":"17175674880"},
{"pv_name":"[unknown]", "vg_name":"lost", "vg_uuid":"i", "vg_attr":"wz--n-", "vg_free":"17175674880"}]}]}`
	lvs = `{"report": [{"lv": [
{"vg_name":"pve", "lv_name":"data", "lv_attr":"twi-aotz--", "lv_size":"107374182400", "data_percent":"59.50"},
{"vg_name":"pve", "lv_name":"off", "lv_attr":"twi---tz--", "lv_size":"107374182400", "data_percent":""},
{"vg_name":"pve", "lv_name":"sick", "lv_attr":"twi-aotzM-", "lv_size":"107374182400", "data_percent":"1.00"},
{"vg_name":"pve", "lv_name":"vm-100-disk-0", "lv_attr":"Vwi-a-tz--", "lv_size":"4294967296", "data_percent":"0.20"},
{"vg_name":"used", "lv_name":"pmsapp", "lv_attr":"-wi-a-----", "lv_size":"4294967296", "data_percent":""},
{"vg_name":"half", "lv_name":"thin", "lv_attr":"twi-aotz--", "lv_size":"107374182400", "data_percent":"0.00"}]}]}`
	zfs = "rpool\t42949672960\nrpool/data\t42949672960\nlun\t42949672960\nold\t42949672960\nold/pmsapp\t1\n"
)

// withFiles returns a machine that has sda, sdb and ZFS, and whose programs are run.
func withFiles(t testing.TB, run func(program string, args []string) (string, error)) Machine {
	root := t.TempDir()
	for file, text := range map[string]string{"dev/sda": "", "dev/sdb": "", "sys/block/sda/size": "1",
		"sys/block/sdb/device/vendor": "PMSAPP  \n", "sys/module/zfs/version": "2", "dev/x": "",
		"dev/a/pmsapp.new": ""} {
		file = filepath.Join(root, file)
		err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte(text), 0o600))
		if err != nil {
			t.Fatal(err)
		}
	}
	return Machine{Root: root, Run: func(_ context.Context, program string, args ...string) ([]byte, error) {
		out, err := run(program, args)
		return []byte(out), err
	}}
}

func programs(program string, args []string) (string, error) {
	// OpenZFS 2.3.2 prints all columns of a disk, although only the name is asked for.
	disks := "pool\n\tmirror-0\t100G\n\t/dev/sda\t3.99G\t408K\t3.75G\t-\t-\t0%\t0.01%\t-\tONLINE\n"
	if args[len(args)-1] == "lun" {
		disks += "logs\t-\n\t/dev/sdb\t8G\t-\n"
	}
	return map[string]string{"pvs": pvs, "lvs": lvs, "zfs": zfs, "zpool": disks}[program], nil
}

func TestFind(t *testing.T) {
	const gib = 1 << 30
	want := Found{Spaces: []Space{
		{"/dev/pve/pmsapp", "pve", VolumeGroup, 15 * gib, 13 * gib, 0},
		{"/dev/pve/pmsapp-data", "pve/data", ThinPool, 100 * gib, 100 * gib, 40*gib + gib/2},
		{"/dev/zvol/rpool/pmsapp", "rpool", ZFS, 30 * gib, 19 * gib, 0},
	}, Made: []string{"/dev/used/pmsapp", "/dev/zvol/old/pmsapp"}}
	got, err := withFiles(t, programs).Find(t.Context())
	if d := cmp.Diff(want, got); d != "" || err != nil {
		t.Error(d, err)
	}
	for _, fault := range []error{exec.ErrNotFound, context.DeadlineExceeded} {
		got, err := withFiles(t, func(program string, args []string) (string, error) {
			if program == "pvs" {
				return "", fault
			}
			return programs(program, args)
		}).Find(t.Context())
		if len(got.Spaces) != 1 || (err == nil) != (fault == exec.ErrNotFound) {
			t.Errorf("if LVM fails with %v: %+v, %v", fault, got, err)
		}
	}
}

func TestThinVolumeIsAsLargeAsItsThinPoolWhateverGuestsHave(t *testing.T) {
	const gib = 1 << 30

	for _, guests := range []int64{0, 340, 400, 900} {
		report := fmt.Sprintf(`{"report": [{"lv": [
{"vg_name":"pve", "lv_name":"data", "lv_attr":"twi-aotz--", "lv_size":"%d", "data_percent":"25.00"},
{"vg_name":"pve", "lv_name":"vm-100-disk-0", "lv_attr":"Vwi-a-tz--", "lv_size":"%d", "pool_lv":"data"},
{"vg_name":"half", "lv_name":"other", "lv_attr":"Vwi-a-tz--", "lv_size":"%[1]d", "pool_lv":"data"}]}]}`,
			int64(400*gib), guests*gib)

		found, err := withFiles(t, func(program string, args []string) (string, error) {
			if program == "lvs" {
				return report, nil
			}

			return programs(program, args)
		}).Find(t.Context())
		if err != nil {
			t.Fatal(err)
		}

		got := found.Spaces[1]
		if got.Kind != ThinPool || got.Suggested != 400*gib || got.Unused != 300*gib {
			t.Errorf("beside guests of %d GiB: expected 400 GiB, of which 300 are unused, got %+v", guests, got)
		}
	}
}

func TestMakeErasesADeviceOfEachKindBeforeItCanShowOldData(t *testing.T) {
	for kind, want := range map[Kind]string{
		VolumeGroup: "lvcreate [--yes --addtag pmsapp --name pmsapp.new --size 2147483648b a]; erase pmsapp.new; " +
			"lvrename [a pmsapp.new x]",
		ThinPool: "lvcreate [--yes --addtag pmsapp --name x --virtualsize 2147483648b --thin a]; erase x",
		ZFS:      "zfs [create -V 2147483648 -o volblocksize=16k -o sync=standard a/pmsapp]; erase x",
	} {
		var steps []string
		m := withFiles(t, func(program string, args []string) (string, error) {
			if program != "lvs" {
				steps = append(steps, fmt.Sprint(program, " ", args))
			}

			return lvs, nil
		})
		erase := func(device string) error {
			steps = append(steps, "erase "+filepath.Base(device))

			return nil
		}

		for _, size := range []int64{-MinSize, 0, MinSize + 1, 3 * MinSize, 2 * MinSize} {
			err := m.Make(t.Context(), Space{Path: "/dev/x", Name: "a", Kind: kind, Free: 2 * MinSize}, size, erase)
			if (err == nil) != (size == 2*MinSize) {
				t.Errorf("expected that only 2 GiB can be made, got for %d bytes: %v", size, err)
			}
		}

		if got := strings.Join(steps, "; "); got != want {
			t.Errorf("expected %q, got %q", want, got)
		}
	}
}

// TestRun: a program's complaint is in the error, and one that hangs does not hold the set-up up.
func TestRun(t *testing.T) {
	_, err := runProgram(t.Context(), "sh", "-c", "echo no room >&2; exit 5")
	if !strings.Contains(fmt.Sprint(err), "no room") {
		t.Error(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	if _, err := runProgram(ctx, "sleep", "600"); err == nil {
		t.Error("a program that hangs has succeeded")
	}
}

// FuzzReports: whatever the programs print, only sizes that can be made are offered.
func FuzzReports(f *testing.F) {
	f.Add(pvs, lvs, zfs)
	var output map[string]string
	m := withFiles(f, func(program string, _ []string) (string, error) { return output[program], nil })
	f.Fuzz(func(t *testing.T, pvs, lvs, zfs string) {
		output = map[string]string{"pvs": pvs, "lvs": lvs, "zfs": zfs, "zpool": "\t/dev/sda\n"}
		found, _ := m.Find(t.Context())
		for _, s := range found.Spaces {
			if err := s.Fits(s.Suggested); err != nil {
				t.Error(s, err)
			}
		}
	})
}
