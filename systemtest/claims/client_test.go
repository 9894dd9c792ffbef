package claims

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
	"github.com/pmsapp/pmsapp/internal/nfsclient/nfstest"
	"github.com/pmsapp/pmsapp/replication/initiator"
)

const iqnPrefix = "iqn.2026-11.test:"

// client is a host that uses one volume. It retries for ever, but only at the addresses that it was given.
type client struct {
	volume  volumeShape
	host    string   // the name by which the cluster should know it
	nodes   []string // the nodes whose own addresses it was given
	write   func(context.Context) error
	paths   []commander // its sessions, of which the first one writes
	closers []func()
}

func (c *client) close() {
	for _, end := range slices.Backward(c.closers) {
		end()
	}

	c.closers = nil
}

// connect connects the client of a volume that the given node serves. The client has to be closed, also after an error.
func (s *site) connect(ctx context.Context, v volumeShape, server string) (*client, error) {
	others := slices.DeleteFunc(s.runningStorage(), func(n string) bool { return n == server })
	c := &client{volume: v, nodes: []string{server}}

	switch {
	case v.Access.isVirtual():
		c.nodes = nil
	case len(others) == 0:
	case v.Access == multipath:
		c.nodes = append(c.nodes, others...)
	case v.Access == twoPaths:
		c.nodes = append(c.nodes, others[0])
	case v.Access == redirected:
		c.nodes = others[:1]
	}

	if v.Access.isMount() {
		return c, s.mount(ctx, c)
	}

	return c, s.logIn(ctx, c, server)
}

func (s *site) portalsOf(c *client) (portals []string) {
	if c.volume.Access.isVirtual() {
		return []string{s.Virtual}
	}

	for _, n := range c.nodes {
		portals = append(portals, s.Nodes[s.Index(n)].Config.Address.Portal)
	}

	return portals
}

func (s *site) logIn(ctx context.Context, c *client, server string) error {
	s.logins++
	iqn := fmt.Sprint(iqnPrefix, "host", s.logins)

	c.host = iqn
	if c.volume.IsMapped {
		c.host, iqn = c.volume.Name, iqnPrefix+c.volume.Name
	}

	at, portals, log := s.luns[c.volume.Name], s.portalsOf(c), slog.New(slog.DiscardHandler)
	login := initiator.Config{Initiator: iqn, Target: at.target, Log: log}

	if c.volume.Reserves != noReservation {
		login.Portal = s.Nodes[s.Index(server)].Config.Address.Portal
		if err := clearReservations(ctx, login, at.number); err != nil {
			return err
		}

		// After a failover the Disk replaces a standby session. It has that session's key only with the same ISID.
		login.ISID = iscsi.ISID{0x80, 5: byte(s.logins)}
	}

	disk, err := initiator.OpenDisk(ctx, initiator.DiskConfig{Portals: portals, Initiator: iqn, ISID: login.ISID,
		Target: at.target, LUN: at.number, Log: log})
	if err != nil {
		return err
	}

	c.closers, c.paths = append(c.closers, disk.Close), []commander{commanderOfDisk(disk)}
	c.write = func(ctx context.Context) error { return disk.WriteAt(ctx, []byte{4095: 1}, 0) }

	// A Disk logs in at a portal only when it needs to, whereas multipath software keeps all its paths logged in.
	for _, login.Portal = range portals[1:] {
		standby, err := dial(ctx, login)
		if err != nil {
			return err
		}

		c.closers, c.paths = append(c.closers, standby.Close), append(c.paths, commanderOfSession(standby, at.number))
	}

	if err := c.reserve(ctx, c.volume.Reserves); err != nil {
		return err
	}

	return c.write(ctx)
}

// dial repeats a login until it succeeds.
func dial(ctx context.Context, login initiator.Config) (session *initiator.Session, err error) {
	err = local.Wait(ctx, "a session at "+login.Portal, local.Timeout, func(ctx context.Context) (bool, error) {
		session, err = initiator.Dial(ctx, login)
		return err == nil, err
	})

	return session, err
}

func (s *site) mount(ctx context.Context, c *client) error {
	address := netip.AddrPortFrom(netip.MustParseAddrPort(s.portalsOf(c)[0]).Addr(), s.NFS)
	nfs, path := nfsclient.New(nfsclient.Dial(address.String())), "/"+c.volume.Name

	c.host = "127.0.0.1"
	c.closers = append(c.closers, nfs.Close, func() {
		ctx, cancel := context.WithTimeout(s.Ctx, 200*time.Millisecond)
		defer cancel()

		_ = nfstest.Unmount(ctx, nfs, path) // Its node may be dead, as with umount -f.
	})

	root, _, err := nfs.Mount(ctx, path)
	if err != nil {
		return err
	}

	made, err := nfs.Create(ctx, nfs3.CreateArgs{Where: nfs3.DirOp{Dir: root, Name: "file"}, How: nfs3.Unchecked})
	if err != nil {
		return err
	}

	c.write = func(ctx context.Context) error {
		_, err := nfs.Write(ctx, made.File, 0, []byte("data"), nfs3.FileSync)
		return err
	}

	return c.write(ctx)
}
