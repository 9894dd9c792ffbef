package admin

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

const (
	esx1, esx1Second, esx2 = "iqn.2026-11.test:esx1", "iqn.2026-11.test:esx1b", "iqn.2026-11.test:esx2"
	hostSecret             = "the secret of esx1"
)

// claim is what a machine presents at a login. An empty secret stands for no CHAP.
type claim struct{ name, from, secret string }

// hostSite has the hosts esx1 at 127.0.0.21, and esx2 at 127.0.0.22.
type hostSite struct{ *testsite.Site }

func newHostSite(t *testing.T, nodes int) hostSite {
	s := hostSite{testsite.New(t, testsite.Options{Nodes: nodes})}
	s.AwaitHealthy()
	s.Run("host add esx1 --address 127.0.0.21 --iqn " + esx1)
	s.Run("host add esx2 --address 127.0.0.22 --iqn " + esx2)

	return s
}

func (c claim) credentials() iscsi.Credentials {
	if c.secret == "" {
		return iscsi.Credentials{}
	}

	return iscsi.Credentials{Name: "esx1", Secret: []byte(c.secret)}
}

// admits checks whether a claim gets a session with each of some targets.
func (s hostSite) admits(want bool, c claim, names ...string) {
	s.T.Helper()

	for _, name := range names {
		session, err := initiator.Dial(s.Ctx, initiator.Config{Portal: s.Virtual, Initiator: c.name, Target: name,
			Own: c.credentials(), Dial: dialFrom(c.from), Log: slog.New(slog.DiscardHandler)})
		if err == nil {
			session.Close()
		}

		if (err == nil) != want {
			s.T.Errorf("expected %s to admit %+v: %v, got the error %v", name, c, want, err)
		}
	}
}

func (s hostSite) open(volume string, c claim) *initiator.Disk {
	s.T.Helper()

	return s.Login(volume, initiator.DiskConfig{Initiator: c.name, Own: c.credentials(), Dial: dialFrom(c.from)})
}

func (s hostSite) mayWrite(want bool, disk *initiator.Disk) {
	s.T.Helper()

	limit := time.Minute
	if !want {
		limit = time.Second // A host that is refused keeps trying.
	}

	ctx, cancel := context.WithTimeout(s.Ctx, limit)
	defer cancel()

	if err := disk.WriteAt(ctx, make([]byte, 4096), 0); (err == nil) != want {
		s.T.Errorf("expected a write to succeed: %v, got the error %v", want, err)
	}
}

func (s hostSite) exportOf(volume string) api.LUN {
	s.T.Helper()

	v, err := s.Client().Volume(s.Ctx, volume)
	s.Must(err)
	if v.LUN == nil {
		s.T.Fatalf("expected %s to be exported", volume)
	}

	return *v.LUN
}

func TestChangeOfHostReachesEachTargetThatNamesIt(t *testing.T) {
	t.Parallel()

	s := newHostSite(t, 3)
	s.Run("volume create vm --size 16M --replicas 3 --own-target --host esx1 --host esx2")
	s.Run("snapshot create vm --name s")
	s.Run("clone create vm s copy --export")
	snapshot, err := s.Client().ExportSnapshot(s.Ctx, "vm", "s", api.NewSnapshotLUN{})
	s.Must(err)

	follower := s.Nodes[(s.Index(s.AwaitHealthy().Leader)+1)%3].Config.Name
	s.Run("volume set vm --server " + follower)

	all := []string{targets.TargetName("vm"), targets.TargetName("copy"), snapshot.Target}
	s.admits(true, claim{esx1, "127.0.0.21", ""}, all...)
	s.admits(false, claim{esx1, "127.0.0.22", ""}, all...)
	s.admits(false, claim{testsite.HostIQN, "127.0.0.21", ""}, all...)

	s.Succeeds(s.Client().SetHostLogin(s.Ctx, "esx1", api.HostLogin{IQNs: []string{esx1, esx1Second},
		CHAPUser: "esx1", CHAPSecret: hostSecret}))
	s.admits(false, claim{esx1, "127.0.0.21", ""}, all...)
	s.admits(false, claim{esx1, "127.0.0.21", "some other secret"}, all...)
	s.admits(true, claim{esx1Second, "127.0.0.21", hostSecret}, all...)

	removed, moved := s.open("vm", claim{esx1, "127.0.0.21", hostSecret}), s.open("vm", claim{esx2, "127.0.0.22", ""})
	s.Refuses("esx1 uses", "host set esx1 --accept unsafe-place --iqn "+esx1Second)
	s.mayWrite(true, removed)

	s.Run("host set esx1 --iqn " + esx1Second)
	s.mayWrite(false, removed)
	s.mayWrite(true, moved)

	s.Run("host set esx2 --address 127.0.0.23")
	s.mayWrite(false, moved)
	s.admits(true, claim{esx2, "127.0.0.23", ""}, all...)

	s.Refuses("copy is exported to esx2", "host remove esx2")
	if lun := s.exportOf("vm"); !slices.Equal(lun.Initiators, []string{esx1Second, esx2}) ||
		!slices.Equal(lun.Addresses, []string{"127.0.0.21", "127.0.0.23"}) {
		t.Errorf("expected the initiators and addresses of both hosts to be spelled out, got %+v", lun)
	}
}

func TestOneHostBecomesReadOnlyWithAndWithoutOwnTarget(t *testing.T) {
	t.Parallel()

	s := newHostSite(t, 1)
	s.Run("volume create own --size 16M --replicas 1 --own-target --host esx1")
	s.Run("volume create mapped --size 16M --replicas 1")

	for _, volume := range []string{"own", "mapped"} {
		s.Refuses("no host", "lun map "+volume+" esx2 esx3")
		s.Refuses("is not mapped to esx2", "lun unmap "+volume+" esx2")

		m, err := s.Client().MapLUN(s.Ctx, api.NewMap{Volume: volume, Hosts: []string{"esx1", "esx2"}})
		s.Must(err)

		open := func(name, from string) *initiator.Disk {
			return s.Login(volume, initiator.DiskConfig{Target: m.Target, LUN: int(m.LUN), Initiator: name,
				Dial: dialFrom(from)})
		}
		writer, reader := open(esx1, "127.0.0.21"), open(esx2, "127.0.0.22")

		s.Refuses("--change", "lun map "+volume+" esx2 --read-only")
		s.Refuses("esx2 uses", "lun map "+volume+" esx2 --change --read-only --accept widens-access")
		s.Run("lun map " + volume + " esx2 --change --read-only")
		s.mayWrite(false, reader)
		s.mayWrite(true, writer)

		s.Refuses("limited to reading", "lun map "+volume+" esx2 --change --accept cuts-host")
		s.Run("lun map " + volume + " esx2 --change")
		s.mayWrite(true, reader)

		s.Run("lun unmap " + volume + " esx2")
		s.mayWrite(false, reader)
		s.mayWrite(true, writer)
	}

	s.Run("lun unmap own esx1")
	s.admits(false, claim{esx1, "127.0.0.21", ""}, targets.TargetName("own"))
}

func TestRefusedWindowsHostsGetNothing(t *testing.T) {
	t.Parallel()

	s := newHostSite(t, 1)
	s.Run("host add hv1 --address 127.0.0.31 --iqn iqn.1991-05.com.microsoft:hv1")
	s.Run("host add hv2 --address 127.0.0.32 --iqn iqn.1991-05.com.microsoft:hv2")
	s.Run("volume create csv --size 16M --replicas 1")

	s.Refuses("would corrupt csv", "lun map csv hv1 hv2")
	s.Refuses("would corrupt csv", "lun export csv --host hv1 --host hv2")

	if list := s.Run("lun list"); strings.Contains(list, "csv") {
		t.Errorf("expected no host to have the volume, got\n%s", list)
	}
}

func TestStoredExportKeepsItsMeaningUntilItNamesTheHost(t *testing.T) {
	t.Parallel()

	s, target := newHostSite(t, 1), targets.TargetName("vm")
	s.Refuses("--host esx1", "volume create vm --size 16M --replicas 1 --initiator "+esx1+acceptsNoWidening)
	s.Run("volume create vm --size 16M --replicas 1 --address 127.0.0.0/8 --initiator "+esx1, "--initiator",
		testsite.HostIQN)
	s.AwaitStatus("the warning", func(st api.Status) bool { return testsite.HasAlert(st, "host-rules") })

	elsewhere := s.open("vm", claim{esx1, "127.0.0.77", ""})
	s.Refuses("esx1 uses vm", "lun map vm esx1 --accept widens-access")
	s.mayWrite(true, elsewhere)

	s.Run("lun map vm esx1")
	s.mayWrite(false, elsewhere)
	s.admits(true, claim{esx1, "127.0.0.21", ""}, target)
	s.admits(true, claim{testsite.HostIQN, "127.0.0.77", ""}, target)
	s.AwaitStatus("the warning to end", func(st api.Status) bool { return !testsite.HasAlert(st, "host-rules") })

	// A program that does not know hosts sends back what it has read, and then revokes by leaving a name out.
	read := s.exportOf("vm")
	s.Export(api.NewLUN{Volume: "vm", Change: true, Initiators: read.Initiators, Addresses: read.Addresses})
	s.admits(false, claim{esx1, "127.0.0.77", ""}, target)
	s.Export(api.NewLUN{Volume: "vm", Change: true, Initiators: []string{testsite.HostIQN}})
	s.admits(false, claim{esx1, "127.0.0.21", ""}, target)

	s.Run("lun map vm esx2")
	s.Run("lun unmap vm esx2")
	s.admits(true, claim{testsite.HostIQN, "127.0.0.77", ""}, target)

	s.Run("lun export vm --change --host esx2 --only-hosts")
	s.admits(false, claim{testsite.HostIQN, "127.0.0.77", ""}, target)
	s.Refuses("pmsapp host set esx2", "lun export vm --change --address 127.0.0.99")
}

func TestHostWithoutRulesTakesNoProtectionFromAnExportUnasked(t *testing.T) {
	t.Parallel()

	s := newHostSite(t, 1)
	s.Run("volume create vm --size 16M --replicas 1 --address 127.0.0.21 --initiator " + esx1)
	s.Run("host set esx1 --address any")

	s.Refuses("from any address", "lun map vm esx1"+acceptsNoWidening)
}

func TestSiteFileNamesHostsInAnExport(t *testing.T) {
	t.Parallel()

	s, file := newHostSite(t, 1), filepath.Join(t.TempDir(), "site.yaml")

	for _, c := range []struct {
		export          string
		hosts, readOnly []string
	}{
		{"{hosts: [esx1]}", []string{"esx1"}, nil},
		{"{hosts: [esx2, esx1], read_only_hosts: [esx2]}", []string{"esx1", "esx2"}, []string{"esx2"}},
		{"{hosts: [esx2]}", []string{"esx2"}, []string{"esx2"}},
	} {
		s.Must(os.WriteFile(file, []byte("volumes: {vm: {size: 16M, replicas: 1, export: "+c.export+"}}"), 0o600))
		s.Run("site apply", file)
		s.Run("site diff", file)

		lun := s.exportOf("vm")
		if !slices.Equal(lun.Hosts, c.hosts) || !slices.Equal(lun.ReadOnlyHosts(), c.readOnly) {
			t.Errorf("%s: expected the hosts %q, of which %q only read, got %+v", c.export, c.hosts, c.readOnly, lun)
		}
	}

	s.Must(os.WriteFile(file, []byte(s.Run("site export")), 0o600))
	s.Run("lun unexport vm")
	s.Run("site apply", file)
	if lun := s.exportOf("vm"); !slices.Equal(lun.ReadOnlyHosts(), []string{"esx2"}) || len(lun.OtherInitiators) > 0 {
		t.Errorf("expected the exported file to bring the export back, got %+v", lun)
	}
}

func TestSiteFileWithoutHostsKeepsThoseOfAnExport(t *testing.T) {
	t.Parallel()

	s, file := newHostSite(t, 1), filepath.Join(t.TempDir(), "site.yaml")
	s.Run("volume create vm --size 16M --replicas 1 --own-target --host esx1")

	for _, c := range []struct {
		export string
		others []string
	}{
		{"{initiators: [" + esx1 + "], addresses: [127.0.0.21]}", nil},
		{"{initiators: [" + esx1Second + "], addresses: [127.0.0.77]}", []string{esx1Second}},
		{"{initiators: [" + esx1 + ", " + esx2 + "]}", []string{esx2}},
		{"{initiators: [" + esx1 + "]}", nil},
	} {
		s.Must(os.WriteFile(file, []byte("volumes: {vm: {export: "+c.export+"}}"), 0o600))
		s.Run("site apply", file)
		s.Run("site diff", file)

		lun := s.exportOf("vm")
		if !slices.Equal(lun.Hosts, []string{"esx1"}) || !slices.Equal(lun.OtherInitiators, c.others) {
			t.Errorf("%s: expected the host esx1 and the initiators %q, got %+v", c.export, c.others, lun)
		}
	}
}

func TestAdviceAboutAnExportWithHostsWorks(t *testing.T) {
	t.Parallel()

	s, target := newHostSite(t, 1), targets.TargetName("vm")
	s.Run("volume create vm --size 16M --replicas 1 --own-target --host esx1")

	add := "lun export vm --add-initiator " + testsite.HostIQN
	s.Refuses("--address", add+acceptsNoWidening)
	s.Run(add + " --address 127.0.0.77" + acceptsNoWidening)
	s.admits(true, claim{testsite.HostIQN, "127.0.0.77", ""}, target)
	s.admits(false, claim{testsite.HostIQN, "127.0.0.21", ""}, target)
	s.admits(true, claim{esx1, "127.0.0.21", ""}, target)
	s.Refuses("other initiators of vm", "lun export vm --address 127.0.0.78 --add-initiator "+esx1Second)

	s.Run("lun export vm --change --host esx1 --host esx2 --only-hosts")
	s.admits(false, claim{testsite.HostIQN, "127.0.0.77", ""}, target)

	s.Run("lun export vm --change --read-only")
	s.Refuses("pmsapp lun export vm --change --writable", "lun map vm esx1 --change")
	s.Run("lun export vm --change --writable")
	s.mayWrite(true, s.open("vm", claim{esx1, "127.0.0.21", ""}))
}
