package drill

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
	"github.com/pmsapp/pmsapp/replication/initiator"
)

const (
	// prefix begins the name of each canary (a test volume of a drill). The creation time follows, as Unix time.
	prefix = "pmsapp-drill-"
	// The constant size is the size of a canary, and the constant area is the size of the part that the drill writes
	// to. Both are in bytes.
	size = 64 << 20
	area = 16 << 20
	// The constant stale is the age at which a canary counts as left over from a killed drill. The next drill removes
	// it.
	stale = 10 * time.Minute
	// initiatorName is the prefix of the only initiator name that may use a canary. Each drill appends a random suffix.
	initiatorName = "iqn.2026-11.app.pmsapp:drill-"
)

// ErrBusy is returned while another drill is under way.
var ErrBusy = errors.New("another drill is under way")

// canaries are the volumes that a drill writes to, and the connections to them.
type canaries struct {
	client     *api.Client
	lun, share string // the volumes' names; empty: not made
	login      initiator.DiskConfig
	disk       *initiator.Disk
	nfs        *nfsclient.Client
	file       *file // the file in the share; nil: no node serves shares
	// The iSCSI name by which the drill logs in.
	isInitiator string
}

// madeAt returns when a canary was made, and false if the volume is not a canary. The test is strict, because canaries
// are purged and do not go to the trash. A volume is not a canary if it has another name or size, has LUN mappings to
// hosts, or admits other initiators.
func madeAt(v api.Volume) (time.Time, bool) {
	kind := "-lun"
	if v.Share {
		kind = "-share"
	}
	rest, ok := strings.CutPrefix(v.Name, prefix)
	text, named := strings.CutSuffix(rest, kind)
	seconds, err := strconv.ParseInt(text, 10, 64)
	if !ok || !named || err != nil || seconds < firstDrill || v.Size != size || len(v.Maps) > 0 {
		return time.Time{}, false
	}
	foreign := func(initiator string) bool { return !strings.HasPrefix(initiator, initiatorName) }
	if v.LUN != nil && (len(v.LUN.Initiators) == 0 || slices.ContainsFunc(v.LUN.Initiators, foreign)) {
		return time.Time{}, false
	}
	return time.Unix(seconds, 0), true
}

// IsCanary tells whether a volume was made by a drill. That drill is either under way or was killed. The canaries of a
// killed drill stay until the next drill begins.
func IsCanary(v api.Volume) bool {
	_, is := madeAt(v)
	return is
}

// IsCanaryName tells whether a volume has a name like those that drills give theirs.
func IsCanaryName(name string) bool {
	_, is := madeAt(api.Volume{Name: name, Size: size, Share: strings.HasSuffix(name, "-share")})
	return is
}

// firstDrill is a time before the first drill, in seconds since 1970. A canary's name contains its creation time, so a
// volume with a smaller number in its name is not a canary.
const firstDrill = 1_700_000_000

// removeStaleCanaries removes canaries that a killed drill has left behind. The error is ErrBusy if there are canaries
// of a drill that may still be running.
func removeStaleCanaries(ctx context.Context, c *api.Client, now time.Time) error {
	s, err := c.Status(ctx, false)
	if err != nil {
		return err
	}
	for _, v := range s.Volumes {
		at, ok := madeAt(v)
		switch {
		case !ok:
			continue
		case now.Sub(at) < stale:
			return fmt.Errorf("%w, or was killed: it has made %s. If none is under way, type: %s. After %s the next "+
				"drill does that by itself", ErrBusy, v.Name, removalCommand(v),
				at.Add(stale).Local().Format(time.TimeOnly))
		}
		old := &canaries{client: c, lun: v.Name}
		if v.Share {
			old.lun, old.share = "", v.Name
		}
		if err := old.remove(ctx); err != nil {
			return fmt.Errorf("removing the canary of an earlier drill: %w", err)
		}
	}
	return nil
}

// removalCommand returns the command by which people can remove a canary.
func removalCommand(v api.Volume) string {
	if v.Share {
		return fmt.Sprintf("pmsapp share unexport %s; pmsapp share delete %[1]s --purge --yes", v.Name)
	}
	return fmt.Sprintf("pmsapp volume delete %s --unexport --purge --yes", v.Name)
}

// makeCanaries makes the canaries, each with replicas on two nodes, and connects to them. The caller has to remove
// them, also if there is an error.
func makeCanaries(ctx context.Context, c *api.Client, now time.Time, timeouts initiator.Timeouts) (k *canaries,
	err error) {
	id := strings.ToLower(rand.Text()[:8])
	k = &canaries{client: c, isInitiator: initiatorName + id}
	name := fmt.Sprintf("%s%d", prefix, now.Unix())
	k.lun = name + "-lun"
	if _, err := c.CreateVolume(ctx, api.NewVolume{Name: k.lun, Size: size, Replicas: 2}); err != nil {
		return k, fmt.Errorf("making the canary: %w", err)
	}
	chap := iscsi.Credentials{Name: "drill", Secret: []byte(rand.Text())}
	lun, err := c.Export(ctx, api.NewLUN{Volume: k.lun, Initiators: []string{k.isInitiator}, CHAPUser: chap.Name,
		CHAPSecret: string(chap.Secret)})
	if err != nil {
		return k, fmt.Errorf("exporting the canary: %w", err)
	}
	k.login = initiator.DiskConfig{Portals: lun.Portals, Initiator: k.isInitiator, Own: chap,
		Target: lun.Target, LUN: int(lun.Number), Timeouts: timeouts, Log: slog.New(slog.DiscardHandler)}
	if k.disk, err = initiator.OpenDisk(ctx, k.login); err != nil {
		return k, fmt.Errorf("this machine cannot log in to a LUN of the cluster, at any of %s: %w",
			strings.Join(lun.Portals, ", "), err)
	}
	s, err := c.Status(ctx, false)
	if err != nil {
		return k, err
	}
	if !slices.ContainsFunc(s.Nodes, func(n api.Node) bool { return n.NFS != "" }) {
		return k, nil
	}
	k.share = name + "-share"
	return k, k.mount(ctx)
}

// mount makes the share, exports it to this machine only, and creates the file in it.
func (k *canaries) mount(ctx context.Context) error {
	if _, err := k.client.CreateShare(ctx, api.NewVolume{Name: k.share, Size: size, Replicas: 2}); err != nil {
		return fmt.Errorf("making the canary's share: %w", err)
	}
	s, err := k.client.Share(ctx, k.share)
	if err != nil {
		return err
	}
	if len(s.Servers) == 0 {
		return fmt.Errorf("no node serves the canary's share: %s", strings.Join(s.Warnings, "; "))
	}
	server := net.JoinHostPort(s.Servers[0].Host, strconv.Itoa(int(s.Servers[0].Port)))
	own, err := sourcesFor(ctx, server)
	if err != nil {
		return fmt.Errorf("this machine cannot reach the shares at %s: %w", server, err)
	}
	for _, a := range own {
		if s, err = k.client.SetShareRule(ctx, k.share,
			api.NewShareRule{Client: a.String(), Squash: "none", Secure: new(false)}); err != nil {
			return fmt.Errorf("exporting the canary's share: %w", err)
		}
	}
	k.nfs = nfsclient.New(nfsclient.Dial(server))
	root, _, err := k.nfs.Mount(ctx, s.Path)
	if err != nil {
		return fmt.Errorf("mounting the canary's share: %w", err)
	}
	made, err := k.nfs.Create(ctx, nfs3.CreateArgs{Where: nfs3.DirOp{Dir: root, Name: "canary"}})
	if err != nil {
		return fmt.Errorf("making the canary's file: %w", err)
	}
	k.file = &file{k.nfs, made.File}
	return nil
}

// remove closes the connections, and deletes all canaries that were made.
func (k *canaries) remove(ctx context.Context) error {
	if k.disk != nil {
		k.disk.Close()
	}
	if k.nfs != nil {
		k.nfs.Close()
	}
	accepted := k.client.Accept
	k.client.Accept = []api.HarmKind{api.CutsHost} // Only the drill itself has used them.
	defer func() { k.client.Accept = accepted }()

	gone := func(err error) error {
		if errors.Is(err, api.ErrNotFound) {
			return nil
		}
		return err
	}
	var errs []error
	if k.lun != "" {
		if err := gone(k.client.Unexport(ctx, k.lun)); err != nil {
			errs = append(errs, err)
		}
		errs = append(errs, gone(k.client.DeleteVolume(ctx, k.lun, true)))
	}
	if k.share != "" {
		if s, err := k.client.Share(ctx, k.share); err == nil {
			for _, r := range s.Rules {
				errs = append(errs, gone(k.client.UnexportShare(ctx, k.share, r.Client)))
			}
		}
		errs = append(errs, gone(k.client.DeleteShare(ctx, k.share, true)))
	}
	return errors.Join(errs...)
}

// file is a Disk that is a file in a share.
type file struct {
	client *nfsclient.Client
	handle nfs3.Handle
}

// ReadAt implements Disk. It repeats NFS reads until p is full.
func (f *file) ReadAt(ctx context.Context, p []byte, off int64) error {
	for len(p) > 0 {
		r, err := f.client.Read(ctx, f.handle, uint64(off), uint32(len(p)))
		if err != nil {
			return err
		}
		if len(r.Data) == 0 {
			return io.ErrUnexpectedEOF
		}
		n := copy(p, r.Data)
		p, off = p[n:], off+int64(n)
	}
	return nil
}

// WriteAt implements Disk. When it returns, the data is on stable storage.
func (f *file) WriteAt(ctx context.Context, p []byte, off int64) error {
	for len(p) > 0 {
		w, err := f.client.Write(ctx, f.handle, uint64(off), p, nfs3.FileSync)
		if err != nil {
			return err
		}
		if w.Count == 0 {
			return io.ErrShortWrite
		}
		p, off = p[w.Count:], off+int64(w.Count)
	}
	return nil
}
