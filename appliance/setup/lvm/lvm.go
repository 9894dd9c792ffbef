package lvm

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/storage/blockdev"
	"github.com/pmsapp/pmsapp/appliance/storage/disks/activation"
)

// row is a line of a report of LVM, by the names of its columns.
type row map[string]string

// number returns a column as a number, or 0.
func (r row) number(column string) float64 {
	n, _ := strconv.ParseFloat(r[column], 64)
	return n
}

var (
	// usableGroup matches the attributes of a volume group that can be written, is not exported, has all its disks,
	// and is not shared with other machines (vgs(8)).
	usableGroup = regexp.MustCompile(`^w.--.-`)
	// usablePool matches the attributes of a thin pool that can be written, is active, and is healthy (lvs(8)).
	usablePool = regexp.MustCompile(`^tw..a...-`)
)

// report runs pvs or lvs. kind is "pv" or "lv".
func (m Machine) report(ctx context.Context, kind, columns string) ([]row, error) {
	out, err := m.Run(ctx, kind+"s", "--reportformat", "json", "--units", "b", "--nosuffix", "--options", columns)
	if err != nil {
		return nil, err
	}
	var output struct {
		Report []map[string][]row `json:"report"`
	}
	if err := json.Unmarshal(out, &output); err != nil {
		return nil, fmt.Errorf("reading what %ss has printed: %w", kind, err)
	}
	var all []row
	for _, r := range output.Report {
		all = append(all, r[kind]...)
	}
	return all, nil
}

// ownGroups returns the free bytes of each volume group that lies on the machine's own disks, by its name. Groups with
// the same name, such as those of a host and of its guest, are left out, because LVM could not tell which one a command
// means.
func (m Machine) ownGroups(disks []row) map[string]int64 {
	free, ids, unusable := map[string]int64{}, map[string]string{}, map[string]bool{"": true}
	for _, d := range disks {
		group := d["vg_name"]
		if id, seen := ids[group]; seen && id != d["vg_uuid"] || !usableGroup.MatchString(d["vg_attr"]) ||
			!blockdev.Under(m.Root, d["pv_name"]).Local() {
			unusable[group] = true
		}
		free[group], ids[group] = int64(d.number("vg_free")), d["vg_uuid"]
	}
	maps.DeleteFunc(free, func(group string, _ int64) bool { return unusable[group] })
	return free
}

func (m Machine) findLVM(ctx context.Context, f *Found) error {
	disks, err := m.report(ctx, "pv", "pv_name,vg_name,vg_uuid,vg_attr,vg_free")
	if err != nil {
		return err
	}
	volumes, err := m.report(ctx, "lv", "vg_name,lv_name,lv_attr,lv_size,data_percent")
	if err != nil {
		return err
	}
	groups := m.ownGroups(disks)
	for _, group := range slices.Sorted(maps.Keys(groups)) {
		offer := func(s Space, volume string, free, suggested int64) {
			s.Path = path.Join("/dev", group, volume)
			if findVolume(volumes, group, volume) != nil {
				f.Made = append(f.Made, s.Path)
				return
			}
			f.offer(s, free, suggested)
		}

		// A thin pool needs free extents of its group if its metadata have to grow.
		free := groups[group] + int64(findVolume(volumes, group, provisionalName).number("lv_size"))
		offer(Space{Name: group, Kind: VolumeGroup}, name, free, percentOf(free, 90))

		for _, v := range volumes {
			if v["vg_name"] == group && usablePool.MatchString(v["lv_attr"]) {
				// The thin volume never has to grow, and its pool sizes itself inside it.
				whole := (int64(v.number("lv_size")) + MinSize - 1) / MinSize * MinSize
				unused := int64(v.number("lv_size") * (1 - v.number("data_percent")/100))
				offer(Space{Name: group + "/" + v["lv_name"], Kind: ThinPool, Unused: unused}, name+"-"+v["lv_name"],
					whole, whole)
			}
		}
	}
	return nil
}

// findVolume returns the row of a logical volume, or nil.
func findVolume(volumes []row, group, volume string) row {
	for _, v := range volumes {
		if v["vg_name"] == group && v["lv_name"] == volume {
			return v
		}
	}

	return nil
}

// makeLinear makes a logical volume of free extents, which may hold old data. The volume gets its name only when it is
// erased, because the next set-up would otherwise take that data for somebody's, and refuse the volume.
func (m Machine) makeLinear(ctx context.Context, s Space, size int64, erase func(device string) error) error {
	volumes, err := m.report(ctx, "lv", "vg_name,lv_name")
	if err != nil {
		return err
	}

	if findVolume(volumes, s.Name, provisionalName) != nil {
		if _, err := m.Run(ctx, "lvremove", "--yes", path.Join(s.Name, provisionalName)); err != nil {
			return err
		}
	}

	provisional := s
	provisional.Path = path.Join("/dev", s.Name, provisionalName)
	if err := m.create(ctx, provisional.Path, lvcreate(provisional, size)...); err != nil {
		return err
	}

	if err := erase(filepath.Join(m.Root, provisional.Path)); err != nil {
		return err
	}

	return m.create(ctx, s.Path, "lvrename", s.Name, provisionalName, path.Base(s.Path))
}

// Activation returns the machine for package activation.
func (m Machine) Activation() activation.Machine { return activation.Machine{Root: m.Root, Run: m.Run} }

// InspectNew returns why the next boot would not activate the device that Make makes in a space.
func (m Machine) InspectNew(ctx context.Context, s Space) []api.PoolFinding {
	if s.Kind == ZFS {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()

	return m.Activation().InspectNew(ctx, activation.Volume{Group: path.Base(path.Dir(s.Path)), Name: path.Base(s.Path),
		Tags: []string{activation.Tag}})
}

// lvcreate returns the command that makes a logical volume. The appliance activates only those with our tag.
func lvcreate(s Space, size int64) []string {
	command := []string{"lvcreate", "--yes", "--addtag", activation.Tag, "--name", path.Base(s.Path)}
	if s.Kind == ThinPool {
		return append(command, "--virtualsize", fmt.Sprint(size, "b"), "--thin", s.Name)
	}
	return append(command, "--size", fmt.Sprint(size, "b"), s.Name)
}
