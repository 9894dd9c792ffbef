package limits

import (
	"bytes"
	"context"
	"log/slog"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/replication/initiator"
)

const sector = 512

// lun is a volume whose last sector a host writes and reads. The host logs in only for that, so that the volume can be
// rolled back in between.
type lun struct {
	s      *site
	volume string
	login  initiator.DiskConfig
}

// exported returns a volume that has a target of its own.
func (s *site) exported(volume string) lun { return lun{s: s, volume: volume} }

// mapped returns the volume of a map, for a host with this iSCSI name.
func (s *site) mapped(m api.Map, iqn string) lun {
	return lun{s, m.Volume, initiator.DiskConfig{Target: m.Target, LUN: int(m.LUN), Initiator: iqn}}
}

func (l lun) write(mark byte) {
	l.s.T.Helper()

	disk := l.s.Login(l.volume, l.login)
	defer disk.Close()

	l.s.Must(disk.WriteAt(l.s.Ctx, bytes.Repeat([]byte{mark}, sector), disk.Geometry().Size-sector))
}

func (l lun) expect(mark byte) {
	l.s.T.Helper()

	disk := l.s.Login(l.volume, l.login)
	defer disk.Close()

	got := make([]byte, sector)
	l.s.Must(disk.ReadAt(l.s.Ctx, got, disk.Geometry().Size-sector))

	if bytes.Count(got, []byte{mark}) != sector {
		l.s.T.Errorf("expected the last sector of %s to be full of %q, got %.16q", l.volume, mark, got)
	}
}

// rollBack rolls the volume back as soon as the nodes know that its host has left.
func (l lun) rollBack(snapshot string, flags ...string) {
	l.s.T.Helper()

	l.s.Await("the host to log out", func(ctx context.Context) (bool, error) {
		v, err := l.s.Client().VolumeWithSessions(ctx, l.volume)
		return err == nil && len(v.Sessions) == 0, err
	})

	l.s.Run("snapshot rollback --yes "+l.volume+" "+snapshot, flags...)
	l.s.reached("rollback")
}

// expectBackup restores a backup as a new volume, and checks its last sector.
func (l lun) expectBackup(backup string, mark byte) {
	l.s.T.Helper()

	l.s.Run("backup restore " + l.volume + " " + backup + " --as restored")
	l.s.Export(api.NewLUN{Volume: "restored"})
	l.s.exported("restored").expect(mark)
	l.s.reached("restore")
}

// session returns the configuration of a session with an exported volume. It does not end if the machine is busy.
func session(portal, volume, iqn string) initiator.Config {
	return initiator.Config{Portal: portal, Target: targets.TargetName(volume), Initiator: iqn,
		Timeouts: initiator.Timeouts{Login: waitLimit, Logout: waitLimit}, Log: slog.New(slog.DiscardHandler)}
}
