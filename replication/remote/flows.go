package remote

import (
	"encoding/binary"

	"github.com/pmsapp/pmsapp/internal/ioloop"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// A volume has several flows in the send queue, so that its small requests do not wait behind its own large ones. One
// volume may be the disk of many guests.
const (
	flowBulk        = iota // long writes, and the commands of the mirror's own bookkeeping
	flowShortWrites        // short writes of hosts
	flowQueries            // what hosts wait for and has no data to send, such as reads and confirmations
	flowCopies             // peer.ClassCopy
	numFlows
)

// assignFlow gives a SCSI command the place in the send queue that its request deserves. If two volumes get the same
// flow, they only share its part of the link.
func assignFlow(cmd *initiator.Command, q *request) {
	var flow uint64
	switch class := q.class(); {
	case class == peer.ClassCopy:
		flow = flowCopies
	case class != peer.ClassPrompt || len(cmd.DataOut) > ioloop.MaxSmall:
		flow = flowBulk
	case len(cmd.DataOut) > 0:
		flow = flowShortWrites
	default:
		flow = flowQueries
	}

	cmd.Flow, cmd.Background = (q.volumeKey()*numFlows+flow)|1<<63, flow == flowCopies // a Flow of 0 would mean none
}

func (q *request) class() peer.Class {
	c := peer.Command{Kind: q.act.kind(), KeepReserve: q.keepReserve, Background: q.background}
	return c.Class()
}

// Flow returns a number for the volume of a task that has ended. The responses of all volumes share the link, too.
func (t *Task) Flow() uint64 { return t.req.volumeKey() }

func (q *request) volumeKey() uint64 {
	return binary.LittleEndian.Uint64(q.volume[:8]) ^ binary.LittleEndian.Uint64(q.volume[8:])
}
