// Package load reads and writes LUNs in the way hosts do, and counts how fast that goes. The benchmarks share it.
package load

import (
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"net"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/replication/initiator"
)

// Disk is a LUN as one host sees it. Only one goroutine at a time may use it.
type Disk struct {
	Portal string // the address and port of the target
	Target string // the iSCSI name of the target
	LUN    int
	Size   int64 // in bytes
	// Dial makes the TCP connections. If it is nil, they begin on this machine.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Content has the Size bytes that runs write. If it is nil, they write random bytes.
	Content []byte

	sessions []*initiator.Session
	next     int64  // the offset where a sequential run goes on, in bytes
	runs     uint64 // how many runs have begun; it is their seed, so that each has other offsets and bytes
}

// New creates a volume with replicas on the given nodes, exports it as a LUN, and waits until the leader serves it.
// Portal is that of the leader.
func New(ctx context.Context, c *local.Cluster, volume string, size int64, on []string) (*Disk, error) {
	if _, err := c.Client().CreateVolume(ctx, api.NewVolume{Name: volume, Size: size, Replicas: len(on),
		Nodes: on, OverSubscribe: true}); err != nil {
		return nil, err
	}
	return Export(ctx, c, volume, size)
}

// Export is like New, for a volume that exists.
func Export(ctx context.Context, c *local.Cluster, volume string, size int64) (*Disk, error) {
	lun, err := c.Client().Export(ctx, api.NewLUN{Volume: volume, Everybody: true})
	if err != nil { // Releases before 0.7.0, which benchmarks compare with, refuse the field and admit everybody.
		lun, err = c.Client().Export(ctx, api.NewLUN{Volume: volume})
	}
	if err != nil {
		return nil, err
	}
	st, err := c.WaitStatus(ctx, "the volume to be served", local.Timeout, func(st api.Status) bool {
		for _, v := range st.Volumes {
			if v.Name == volume {
				return v.Served
			}
		}
		return false
	})
	if err != nil {
		return nil, err
	}
	return &Disk{Portal: c.Nodes[c.Index(st.Leader)].Config.Address.Portal, Target: lun.Target, LUN: int(lun.Number),
		Size: size}, nil
}

// NodesLeaderFirst returns the names of the cluster's nodes, the leader first.
func NodesLeaderFirst(ctx context.Context, c *local.Cluster) ([]string, error) {
	st, err := c.Client().Status(ctx, false)
	if err != nil {
		return nil, err
	}
	on := []string{st.Leader}
	for _, n := range st.Nodes {
		if n.Name != st.Leader {
			on = append(on, n.Name)
		}
	}
	return on, nil
}

// InitiatorName returns the name under which the session of a Disk with an index logs in.
func InitiatorName(session int) string { return fmt.Sprint("iqn.2026-11.app.pmsapp:bench", session) }

// Sibling returns another LUN in the sessions of d, which another goroutine may use. It is closed together with d.
func (d *Disk) Sibling(lun int, size int64) *Disk {
	return &Disk{LUN: lun, Size: size, sessions: d.sessions}
}

// Connect opens one more session. The parameters are the same for every disk.
func (d *Disk) Connect(ctx context.Context) error {
	session, err := initiator.Dial(ctx, initiator.Config{
		Portal: d.Portal, Initiator: InitiatorName(len(d.sessions)),
		Target: d.Target, Timeouts: initiator.HostTimeouts(), Log: slog.New(slog.DiscardHandler), Dial: d.Dial})
	if err != nil {
		return err
	}
	d.sessions = append(d.sessions, session)
	for range 10 { // the first commands report unit attentions
		c := &initiator.Command{CDB: []byte{0, 0, 0, 0, 0, 0}}
		d.await(session, c)
		if c.Err == nil && c.Status == initiator.StatusGood {
			return nil
		}
		err = fmt.Errorf("TEST UNIT READY: %v, status %#x, sense %x", c.Err, c.Status, c.Sense)
	}
	return err
}

// WriteAt implements io.WriterAt, for whole blocks and at most 1 MiB. Connect must have been called.
func (d *Disk) WriteAt(b []byte, off int64) (int, error) {
	if err := d.WriteBurst([]Write{{Off: off, Data: b}}); err != nil {
		return 0, err
	}
	return len(b), nil
}

// ReadAt implements io.ReaderAt, with the limits of WriteAt.
func (d *Disk) ReadAt(b []byte, off int64) (int, error) {
	cdb := make([]byte, 16)
	cdb[0] = 0x88 // READ (16)
	binary.BigEndian.PutUint64(cdb[2:], uint64(off/512))
	binary.BigEndian.PutUint32(cdb[10:], uint32(len(b)/512))

	if err := d.execute("READ", &initiator.Command{CDB: cdb, DataIn: b}); err != nil {
		return 0, err
	}

	return len(b), nil
}

// Unmap discards a range by one command. Connect must have been called.
func (d *Disk) Unmap(off, n int64) error {
	list := make([]byte, 24) // SBC-4 5.32.2, with one descriptor
	binary.BigEndian.PutUint16(list, 22)
	binary.BigEndian.PutUint16(list[2:], 16)
	binary.BigEndian.PutUint64(list[8:], uint64(off/512))
	binary.BigEndian.PutUint32(list[16:], uint32(n/512))

	return d.execute("UNMAP", &initiator.Command{CDB: []byte{0: 0x42, 8: byte(len(list)), 9: 0}, DataOut: list})
}

// execute runs a command in the first session, and returns an error unless it succeeds.
func (d *Disk) execute(name string, c *initiator.Command) error {
	d.await(d.sessions[0], c)
	if c.Err != nil || c.Status != initiator.StatusGood {
		return fmt.Errorf("%s: %v, status %#x, sense %x", name, c.Err, c.Status, c.Sense)
	}

	return nil
}

// Write is a write of whole blocks, and of at most 1 MiB.
type Write struct {
	Off  int64
	Data []byte
}

// BurstDepth is how many writes of a burst are in flight at most.
const BurstDepth = 32

// WriteBurst sends writes together, as a guest does when it unplugs its queue, and waits for all.
func (d *Disk) WriteBurst(writes []Write) (err error) {
	for part := range slices.Chunk(writes, BurstDepth) {
		ended := make(chan *initiator.Command, len(part))
		for _, w := range part {
			cdb := make([]byte, 16)
			cdb[0] = 0x8a // WRITE (16)
			binary.BigEndian.PutUint64(cdb[2:], uint64(w.Off/512))
			binary.BigEndian.PutUint32(cdb[10:], uint32(len(w.Data)/512))
			d.sessions[0].Submit(&initiator.Command{LUN: uint64(d.LUN) << 48, CDB: cdb, DataOut: w.Data,
				Done: func(c *initiator.Command) { ended <- c }})
		}

		for range part {
			if c := <-ended; c.Err != nil || c.Status != initiator.StatusGood {
				err = fmt.Errorf("WRITE: %v, status %#x, sense %x", c.Err, c.Status, c.Sense)
			}
		}
		if err != nil {
			return err
		}
	}

	return nil
}

// Close ends all sessions.
func (d *Disk) Close() {
	for _, session := range d.sessions {
		session.Close()
	}
	d.sessions = nil
}

// await sends a command to the LUN, and waits for its end.
func (d *Disk) await(session *initiator.Session, c *initiator.Command) {
	ended := make(chan struct{})
	c.LUN, c.Done = uint64(d.LUN)<<48, func(*initiator.Command) { close(ended) }

	session.Submit(c)
	<-ended
}
