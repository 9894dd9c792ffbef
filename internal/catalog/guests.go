package catalog

import (
	"cmp"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// Limits of the records of guests.
const (
	MaxGuestDisks     = 600       // Proxmox allows 256 mount points and as many unused disks
	MaxGuestBytes     = 256 << 10 // of the texts of one guest
	MaxAllGuestsBytes = 8 << 20   // of the texts of all guests, including those in the trash
)

// Guest is what a hypervisor has reported about a virtual machine or a container. The record is stored with one of the
// guest's volumes, so it goes to the trash and is restored together with that volume. A guest has one record for each
// storage of the hypervisor.
type Guest struct {
	Prefix      string      `json:"Prefix"` // the name prefix of the volumes of the hypervisor's storage
	ID          string      `json:"ID"`     // the guest's id in the hypervisor
	Type        string      `json:"Type"`
	Name        string      `json:"Name,omitempty"`
	Config      Secret      `json:"Config"`             // the guest's configuration file
	Firewall    Secret      `json:"Firewall,omitempty"` // the file with the guest's firewall rules
	Disks       []GuestDisk `json:"Disks"`              // including its disks on other storages
	ReportIndex uint64      `json:"Told"`               // the index of the command that has made the record
	BootTest    BootTest    `json:"Proof,omitzero"`
	// FreezeFailures is set only by RecordFreezes.
	FreezeFailures FreezeFailures `json:"FreezeFailures,omitzero"`
}

// GuestDisk is a disk in the configuration of a guest.
type GuestDisk struct {
	Key      string `json:"Key"`                // such as scsi0
	Volume   string `json:"Volume,omitempty"`   // its name; empty: the disk is not in this cluster
	Optional bool   `json:"Optional,omitempty"` // the guest's backup is complete without this disk
}

// BootTest is the last attempt to start a copy of a guest from a backup.
type BootTest struct {
	Result    BootTestResult `json:"Result"`
	Why       string         `json:"Why,omitempty"`
	Time      time.Time      `json:"Time"`
	Succeeded time.Time      `json:"Succeeded,omitzero"` // when a copy last started
}

// BootTestResult says whether the copy of a guest has started.
type BootTestResult string

// The results of a boot test.
const (
	BootTestStarted BootTestResult = "started"
	BootTestFailed  BootTestResult = "failed"
	BootTestUnknown BootTestResult = "unknown"
)

type (
	// SetGuest stores the record of a guest with a volume, and removes the guest's earlier record from any other
	// volume. The result of the last boot test stays.
	SetGuest struct {
		Volume ids.Volume `json:"Volume"`
		Guest  Guest      `json:"Guest"`
	}
	// RecordBootTest records the result of a boot test for the guest whose record a volume has.
	RecordBootTest struct {
		Volume ids.Volume     `json:"Volume"`
		Result BootTestResult `json:"Result"`
		Why    string         `json:"Why,omitempty"`
	}
)

// Is tells whether g is the record of this guest. g may be nil.
func (g *Guest) Is(prefix, id string) bool { return g != nil && g.Prefix == prefix && g.ID == id }

func (g *Guest) bytes() int {
	if g == nil {
		return 0
	}
	n := len(g.Prefix) + len(g.ID) + len(g.Type) + len(g.Name) + len(g.Config) + len(g.Firewall)
	for _, d := range g.Disks {
		n += len(d.Key) + len(d.Volume)
	}
	return n
}

// HasGuest tells whether the volume has the record of a guest, and is still one of that guest's disks. A hypervisor can
// give the disk to another guest by renaming it.
func (v *Volume) HasGuest() bool {
	return v.Guest != nil && v.Hidden == nil &&
		slices.ContainsFunc(v.Guest.Disks, func(d GuestDisk) bool { return d.Volume == v.Name })
}

// VolumesWithGuests returns the volumes that have the records of guests, sorted by guest id. A guest may have several
// records after a volume was restored from the trash. Then only the volume with the newest record is returned.
func (s *State) VolumesWithGuests() []Volume {
	all := slices.DeleteFunc(s.VolumesByName(), func(v Volume) bool { return !v.HasGuest() })
	slices.SortFunc(all, func(v, w Volume) int {
		a, b := v.Guest, w.Guest
		return cmp.Or(len(a.ID)-len(b.ID), cmp.Compare(a.ID, b.ID), cmp.Compare(a.Prefix, b.Prefix),
			cmp.Compare(b.ReportIndex, a.ReportIndex))
	})
	return slices.CompactFunc(all, func(v, w Volume) bool { return v.Guest.Is(w.Guest.Prefix, w.Guest.ID) })
}

func (b SetGuest) apply(s *State, _ Command) (Result, error) {
	v, ok := s.Volumes[b.Volume]
	if !ok {
		return Result{}, ErrNoVolume
	}
	g := b.Guest
	if g.bytes() > MaxGuestBytes || len(g.Disks) > MaxGuestDisks {
		return Result{}, invalid("the configuration of a guest may have at most %d bytes and %d disks", MaxGuestBytes,
			MaxGuestDisks)
	}
	g.ReportIndex, g.BootTest = s.Index, BootTest{}
	sum := g.bytes()
	var former []Volume
	for _, o := range s.VolumesByName() {
		if !o.Guest.Is(g.Prefix, g.ID) {
			sum += o.Guest.bytes()
		} else if former = append(former, o); o.Guest.BootTest.Time.After(g.BootTest.Time) {
			g.BootTest = o.Guest.BootTest
		}
	}
	for _, t := range s.Trash {
		sum += t.Volume.Guest.bytes()
	}
	if sum > MaxAllGuestsBytes {
		return Result{}, invalid("the configurations of all guests may have at most %d bytes", MaxAllGuestsBytes)
	}
	for _, o := range former {
		g.FreezeFailures = o.Guest.FreezeFailures
		o.Guest = nil
		s.setVolume(o)
	}
	v.Guest = &g
	s.setVolume(v)
	return Result{}, nil
}

func (b RecordBootTest) apply(s *State, c Command) (Result, error) {
	v := s.Volumes[b.Volume]
	switch {
	case v.Guest == nil:
		return Result{}, ErrNoVolume
	case b.Result != BootTestStarted && b.Result != BootTestFailed && b.Result != BootTestUnknown:
		return Result{}, invalid("the result %.40q is none of started, failed and unknown", b.Result)
	case len(b.Why) > MaxText:
		return Result{}, invalid("the reason may have at most %d bytes", MaxText)
	}
	g := *v.Guest
	if g.BootTest = (BootTest{b.Result, b.Why, c.Time, g.BootTest.Succeeded}); b.Result == BootTestStarted {
		g.BootTest.Succeeded = c.Time
	}
	v.Guest = &g
	s.setVolume(v)
	return Result{}, nil
}
