package cluster

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/lineage"
)

// In a lineage exchange two machines compare their lineages. They have no CA in common, so TLS only encrypts. First
// each one proves that it has its lineage keys, with proofs that are bound to this TLS session. Then the caller sends a
// lineageMessage, and gets one back.

// These are the size limits of the proofs and of the lineageMessage, in bytes. The first is small, because proofs
// arrive before the sender is authenticated.
const (
	maxProofs    = 4 << 10
	maxStatement = 4 << 20
)

// Caller and responder use different labels in their proofs, which prevents reflection attacks.
const (
	byCaller    = "caller"
	byResponder = "answerer"
)

// errUnrelated is returned when none of the other machine's proofs matches a lineage key of this node.
var errUnrelated = errors.New("the machine does not know this cluster, or its release is too old")

// lineageMessage is what a machine sends in an exchange.
type lineageMessage struct {
	lineage.Status
	Name    string `json:"name"`
	Address string `json:"address"` // for other nodes
	// Report is sent by a superseded node whose replicas do not change any more. It lists those replicas. Verdict is
	// the successor cluster's response to the latest report: the volumes with writes that the successor lacks.
	Report  *replicaReport     `json:"report,omitempty"`
	Verdict *divergenceVerdict `json:"verdict,omitempty"`
	// Token orders a superseded node to rejoin with this join token. Refusal says why the node has not done so.
	Token   string `json:"token,omitempty"`
	Refusal string `json:"refusal,omitempty"`
}

type replicaReport struct {
	Replicas []lineage.Replica `json:"replicas"`
}

type divergenceVerdict struct {
	Diverged []string `json:"diverged"`
}

// prover makes and checks proofs that a machine has a lineage key. A proof is an HMAC with that key, and is valid for
// only one TLS session.
type prover struct {
	keys    lineage.Keys[[]byte]
	session []byte
}

func (c *Cluster) proverFor(conn *tls.Conn) (prover, error) {
	state := conn.ConnectionState()
	session, err := state.ExportKeyingMaterial("EXPERIMENTAL pmsapp lineage", nil, sha256.Size)
	return prover{c.id.lineageKeys(), session}, err
}

func (p prover) proof(key []byte, label string) []byte {
	h := hmac.New(sha256.New, key)
	h.Write(p.session)
	h.Write([]byte(label))
	return h.Sum(nil)
}

func (p prover) send(conn io.Writer, label string) error {
	var all lineage.Keys[[]byte]
	for _, k := range p.keys.Present {
		all.Present = append(all.Present, p.proof(k, label))
	}
	for _, k := range p.keys.Former {
		all.Former = append(all.Former, p.proof(k, label))
	}
	return writeBody(conn, all)
}

// check reads the proofs of the other machine. It returns how the lineages of the two machines are related, or
// errUnrelated if no proof matches a key of this node.
func (p prover) check(conn io.Reader, label string) (lineage.Relation, error) {
	var theirs lineage.Keys[[]byte]
	if err := readBody(conn, maxProofs, &theirs); err != nil {
		return lineage.Stranger, err
	}
	r := lineage.RelationOf(p.keys, theirs, func(key, proof []byte) bool {
		return hmac.Equal(p.proof(key, label), proof)
	})
	if r == lineage.Stranger {
		return r, errUnrelated
	}
	return r, nil
}

func writeBody(conn io.Writer, v any) error {
	body, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("encoding a message: %w", err)
	}
	return writeMessage(conn, rpcMessage{Body: body})
}

func readBody(conn io.Reader, limit uint32, v any) error {
	m, err := readMessage(conn, limit)
	if err != nil {
		return err
	}
	return json.Unmarshal(m.Body, v)
}

// lineageMessageFor returns the message that this node sends in a lineage exchange. name is the name of the other node,
// or empty if that is unknown.
func (c *Cluster) lineageMessageFor(name string) lineageMessage {
	s := lineageMessage{Status: c.lineageStanding(), Name: c.id.Name, Address: c.cfg.Advertise}
	if last := c.lineage.parked.Load(); last != nil {
		s.Report = &replicaReport{}
		if c.cfg.Replicas != nil {
			s.Report.Replicas = c.cfg.Replicas()
		}
		for i, r := range s.Report.Replicas {
			v, ok := last.Volumes[r.Volume]
			if !ok {
				v = last.Trash[r.Volume].Volume
			}
			r.Catalog, r.Name, r.Share = v.Lineage, v.Name, v.Share
			s.Report.Replicas[i] = r
		}
	}
	// Only the leader judges the reported replicas, because another node's catalog may be out of date.
	if seen := c.lineage.contactWith(name); seen.report != nil && c.leadsRaft() {
		s.Verdict = &divergenceVerdict{lineage.Compare(c.State(), seen.report.Replicas).Names()}
	}
	return s
}

// handleLineageMessage processes another machine's message in a lineage exchange. It records if this node is
// superseded. If the sender belongs to a former or a sibling lineage, it records the contact.
func (c *Cluster) handleLineageMessage(r lineage.Relation, other lineageMessage) {
	c.applySupersession(r, other)
	mine := c.lineageStanding()
	if (r == lineage.Predecessor || r == lineage.Sibling) && other.Origin.ID != mine.Origin.ID {
		// A caller sends its message before it has received this node's, so the message may not show yet that the
		// caller is superseded. Merge computes the status that it has after the exchange.
		c.recordContact(other.Name, formerNodeContact{address: other.Address, report: other.Report,
			isSuperseded: other.Merge(r.Inverse(), mine).IsSuperseded()})
	}
}

// exchangeLineage runs a lineage exchange as the caller. After the proofs it sends the message in the parameter mine,
// and passes the response to handleLineageMessage.
func (c *Cluster) exchangeLineage(ctx context.Context, to route, mine lineageMessage) (theirs lineageMessage,
	err error) {
	conn, err := openStream(ctx, to, &tls.Config{MinVersion: tls.VersionTLS13, InsecureSkipVerify: true}, streamLineage)
	if err != nil {
		return theirs, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	p, err := c.proverFor(conn)
	if err != nil {
		return theirs, err
	}
	var r lineage.Relation
	if err = p.send(conn, byCaller); err == nil {
		r, err = p.check(conn, byResponder)
	}
	if err != nil {
		if ctx.Err() == nil {
			c.recordUnawareContact(conn)
		}
		return theirs, fmt.Errorf("%s: %w", to.addr, errUnrelated)
	}
	if err = writeBody(conn, mine); err == nil {
		err = readBody(conn, maxStatement, &theirs)
	}
	if err != nil {
		return theirs, fmt.Errorf("%w: %s: %w", ErrCall, to.addr, err)
	}
	c.handleLineageMessage(r, theirs)
	return theirs, nil
}

// serveLineageExchange runs a lineage exchange as the responder. If the caller's message has a join token, it also
// prepares this node's rejoin.
func (c *Cluster) serveLineageExchange(conn net.Conn, _ ids.Node) {
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(handshakeTimeout))
	p, err := c.proverFor(conn.(*stream).Conn.(*tls.Conn))
	if err != nil {
		return
	}
	var theirs lineageMessage
	r, err := p.check(conn, byCaller)
	if err != nil || p.send(conn, byResponder) != nil || readBody(conn, maxStatement, &theirs) != nil {
		return
	}
	c.handleLineageMessage(r, theirs)
	mine := c.lineageMessageFor(theirs.Name)
	if theirs.Token != "" {
		if err := c.prepareRejoin(r, theirs); err != nil {
			mine.Refusal = err.Error()
		} else {
			defer c.cfg.Observer.Failed(ErrRejoins) // after the response
		}
	}
	conn.SetDeadline(time.Now().Add(handshakeTimeout))
	_ = writeBody(conn, mine) // if this fails, the caller sees the end of the stream
}
