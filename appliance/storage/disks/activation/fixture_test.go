package activation

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
)

const (
	volumePath, volumeIdentity = "/dev/dm-0", "LVM-gggvvv"
	arrayPath, arrayIdentity   = "/dev/md0", "01234567-89ab-cdef-0123-456789abcdef"
	arrayLine                  = "ARRAY UUID=01234567:89abcdef:01234567:89abcdef\n"
	mdadmConf                  = "etc/mdadm/mdadm.conf"
	adminsUnit                 = unitDir + "/own.service"
)

type files = map[string]string

// settings describes how a machine differs from one whose boot activates everything.
type settings struct {
	lvm      string // lines of lvmconfig, with SECTION/ before each
	hostTags string
	version  string
	volume   row
	moreDisk row // a second physical volume
	files    files
}

// fakeMachine has the logical volume vg/pool on sda, and the array md0 on sdb. TestGuestWarnsOfEachPoolThatARebootLoses
// compares these rules with the real programs.
type fakeMachine struct {
	Machine
	settings
	t       *testing.T
	changes []string
}

func newMachine(t *testing.T, s settings) *fakeMachine {
	m := &fakeMachine{settings: s, t: t}
	m.Machine = Machine{Root: t.TempDir(), Run: m.run}

	m.volume = row{"vg_name": "vg", "lv_name": "pool", "vg_uuid": "g-gg", "lv_uuid": "v-vv", "lv_attr": "-wi-------",
		"vg_missing_pv_count": "0", "lv_path": "/dev/vg/pool"}
	maps.Copy(m.volume, s.volume)

	m.addDevice("sda", nil)
	m.addDevice("sdb", nil)
	m.addDevice("dm-0", files{"dm/uuid": volumeIdentity, "dm/name": "vg-pool"}, "sda")
	m.addDevice("md0", files{"md/uuid": arrayIdentity, "md/metadata_version": "1.2"}, "sdb")
	m.link("dev/disk/by-id/ata-DISK", "../../sda")
	m.write(files{"etc/lvm/lvm.conf": "", mdadmConf: ""})
	m.write(s.files)

	return m
}

func (m *fakeMachine) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m *fakeMachine) write(all files) {
	for name, text := range all {
		path := filepath.Join(m.Root, name)
		m.must(errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)))
	}
}

func (m *fakeMachine) link(name, target string) {
	path := filepath.Join(m.Root, name)
	m.must(errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.Symlink(target, path)))
}

func (m *fakeMachine) addDevice(name string, attributes files, parts ...string) {
	dir := "sys/block/" + name + "/"
	m.write(files{"dev/" + name: "", dir + "size": "8"})
	m.link("sys/class/block/"+name, "../../block/"+name)

	for attribute, value := range attributes {
		m.write(files{dir + attribute: value})
	}
	for _, part := range parts {
		m.link(dir+"slaves/"+part, "../../"+part)
	}
}

func (m *fakeMachine) deactivate(name string) {
	m.must(os.RemoveAll(filepath.Join(m.Root, "sys/block", name)))
}

func (m *fakeMachine) run(_ context.Context, program string, args ...string) ([]byte, error) {
	report := func(kind string, rows ...row) ([]byte, error) {
		return json.Marshal(map[string]any{"report": []any{map[string][]row{kind: rows}}})
	}

	switch program {
	case "lvmconfig":
		var text string
		for line := range strings.Lines(m.lvm) {
			section, setting, _ := strings.Cut(strings.TrimSpace(line), "/")
			text += section + " {\n\t" + setting + "\n}\n"
		}

		return []byte(text), nil
	case "lvm":
		if args[0] == "version" {
			return []byte("  LVM version:     " + m.version + "(2)"), nil
		}

		return []byte(m.hostTags), nil
	case "lvs", "vgs":
		return report(program[:2], m.volume)
	case "pvs":
		return report("pv", row{"pv_name": "/dev/sda", "pv_uuid": "p-pp", "vg_uuid": "g-gg"}, m.moreDisk)
	case "lvchange":
		m.changes = append(m.changes, strings.Join(args[2:], " "))
		m.volume["lv_tags"] = Tag

		return nil, nil
	case "mdadm":
		if slices.Contains(args, "/dev/sdb") {
			return []byte("MD_DEVICES=" + m.volume["members"] + "\nMD_NAME=host:0\nMD_" +
				strings.TrimPrefix(arrayLine, "ARRAY ")), nil
		}
	}

	return nil, exec.ErrNotFound
}

func causesOf(findings []api.PoolFinding) string {
	var causes []string
	for _, f := range findings {
		causes = append(causes, f.Cause)
	}

	return strings.Join(causes, " ")
}
