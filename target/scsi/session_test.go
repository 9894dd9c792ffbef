package scsi_test

import (
	"context"
	"crypto/rand"
	"io"
	"net"
	"testing"

	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/internal/iscsi/iscsitest"
	"github.com/pmsapp/pmsapp/target"
	"github.com/pmsapp/pmsapp/target/scsi"
)

// inMemory is a listener and a provider for sessions with a rig's target over connections in memory.
type inMemory struct {
	target *scsi.Target
	conns  chan net.Conn
	ends   chan struct{}
}

func (m *inMemory) Accept() (net.Conn, error) {
	select {
	case c := <-m.conns:
		return c, nil
	case <-m.ends:
		return nil, net.ErrClosed
	}
}
func (m *inMemory) Close() error   { return nil }
func (m *inMemory) Addr() net.Addr { return &net.TCPAddr{} }

func (m *inMemory) Credentials(target.Login) (iscsi.Auth, error) { return iscsi.Auth{}, nil }
func (m *inMemory) Open(l target.Login) (target.OpenResult, error) {
	return target.OpenResult{Nexus: m.target.Nexus(l)}, nil
}
func (m *inMemory) Discover(target.Login) []target.Discovered { return nil }

// opSize is the number of input bytes that FuzzSession uses for one PDU: two that choose a recorded PDU, one for its
// tag, one that says which byte of the header is changed, if any, and one with the change.
const opSize = 5

// FuzzSession sends PDUs of recorded sessions in any order to a complete session. Their sequence numbers are correct,
// except that one byte of each header may be changed. Afterwards the session must be gone, and the unit must answer
// another nexus.
func FuzzSession(f *testing.F) {
	var pdus []iscsitest.PDU
	for _, s := range iscsitest.Sessions() {
		var ops []byte
		for _, p := range iscsitest.PDUs(s) {
			if p.Opcode() == iscsi.OpLoginReq {
				continue
			}
			ops = append(ops, byte(len(pdus)>>8), byte(len(pdus)), byte(len(ops)/opSize), 255, 0)
			pdus = append(pdus, p)
		}
		f.Add(ops)
	}
	f.Fuzz(func(t *testing.T, ops []byte) {
		r := newRigOf(t, 128<<10)
		m := &inMemory{r.target, make(chan net.Conn), make(chan struct{})}
		s, err := target.New(target.Config{Provider: m, MaxData: 1 << 16, Memory: 1 << 20,
			Queue: 16})
		if err != nil {
			t.Fatal(err)
		}
		served := make(chan struct{})
		go func() { s.Serve(m); close(served) }()
		ours, theirs := net.Pipe()
		m.conns <- theirs
		w := begin(t, ours)
		drained := make(chan struct{})
		go func() { io.Copy(io.Discard, ours); close(drained) }()
		sn := uint32(1)
		for ; len(ops) >= opSize && len(ops) < 256*opSize; ops = ops[opSize:] {
			p := pdus[(int(ops[0])<<8|int(ops[1]))%len(pdus)]
			h := p.BHS
			if op := h.Opcode(); op == iscsi.OpSCSICommand || op == iscsi.OpNopOut || op == iscsi.OpTaskReq ||
				op == iscsi.OpTextReq || op == iscsi.OpLogoutReq {
				h.SetCmdSN(sn)
				if !h.Immediate() {
					sn++
				}
			}
			h.SetITT(uint32(ops[2]))
			if at := int(ops[3]); at < iscsi.BHSLen {
				h[at] ^= ops[4]
			}
			if w.Write(&h, nil, p.Data) != nil || w.Flush() != nil {
				break
			}
		}
		ours.Close()
		<-drained
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		close(m.ends)
		s.Shutdown(ctx)
		<-served
		if n := len(s.Sessions()); n > 0 {
			t.Errorf("%d sessions are left", n)
		}
		// There may be unit attentions of resets, and a reservation that is being released after the session's end.
		for range 8 {
			if a := r.do(cdb(0x28, 0, 0, 0, 0, 0, 0, 0, 1), nil, 512); a.Status == 0 || a.Status == 0x18 {
				return
			}
		}
		t.Error("the unit answers nobody")
	})
}

// begin logs in and returns a Writer for the connection.
func begin(t *testing.T, c net.Conn) *iscsi.Writer {
	l, err := iscsi.NewInitiatorLogin(iscsi.InitiatorLoginConfig{Initiator: "iqn.x", Target: "iqn.y", ISID: iscsi.ISID{
		0x80, 1},
		Preferences: iscsi.DefaultPreferences(), Rand: rand.Reader})
	if err != nil {
		t.Fatal(err)
	}
	rd, w := iscsi.NewReader(c), iscsi.NewWriter(c)
	pdu := l.First()
	for done := false; !done; {
		pdu.BHS.SetCmdSN(1)
		w.Write(&pdu.BHS, nil, pdu.Data)
		if err := w.Flush(); err != nil {
			t.Fatal(err)
		}
		h, err := rd.Next()
		if err != nil {
			t.Fatal(err)
		}
		data := make([]byte, rd.Pending())
		if err := rd.ReadData(data); err != nil {
			t.Fatal(err)
		}
		if pdu, done, err = l.Response(h, data); err != nil {
			t.Fatal(err)
		}
	}
	return w
}
