package remote

import (
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// isCopy reports whether the data of a request belongs to a copy between replicas, which no guest can repeat at will.
// A reconciliation is none, because each write of a guest that fails on one member causes it.
func (q *request) isCopy() bool {
	if q.act == actRead || q.act == actWrite {
		return q.keepReserve || q.resyncs
	}

	return q.class() == peer.ClassCopy
}

// mayCompress reports whether the node and the admin allow it to compress the data of a request.
func (s *Session) mayCompress(q *request) bool {
	return s.compressor != nil && (q.isCopy() || s.compressesGuests())
}

// transmit passes the SCSI command of a request to the initiator. On a full link its Data-Out is compressed first. That
// takes a goroutine, because the caller may be an event loop.
func (s *Session) transmit(cmd *initiator.Command, q *request) {
	assignFlow(cmd, q)
	if q.act.returnsData() && len(cmd.DataIn) >= minCompressed && s.mayCompress(q) {
		cmd.CDB[compressionAt] = flagAcceptsCompressed
	}

	isWorthwhile := len(cmd.DataOut) >= minCompressed && s.in.IsLinkFull() && s.mayCompress(q)
	if !isWorthwhile || !s.spawn(func() { s.transmitCompressed(cmd) }) {
		s.in.Submit(cmd)
	}
}

// transmitCompressed passes a command to the initiator, with compressed Data-Out if that is shorter.
func (s *Session) transmitCompressed(cmd *initiator.Command) {
	began := time.Now()
	compressed := s.compressor.compress(cmd.Flow, cmd.DataOut)
	if compressed != nil {
		cmd.DataOut, cmd.CDB[compressionAt] = compressed, flagCompressed
	}

	took, done := time.Since(began), cmd.Done
	cmd.Done = func(*initiator.Command) {
		block.Put(compressed)
		cmd.Queued += took // it says nothing about the node's disk
		cmd.Done = done
		done(cmd)
	}
	s.in.Submit(cmd)
}

// hasCompressedResponse reports whether the node has compressed the Data-In of a command. Only its length says so.
func hasCompressedResponse(cmd *initiator.Command) bool {
	return cmd.CDB[compressionAt] == flagAcceptsCompressed && cmd.Received < len(cmd.DataIn)
}

// decompressResponse replaces the compressed Data-In of a command by the plain data, which must fill its buffer.
func (s *Session) decompressResponse(cmd *initiator.Command) error {
	plain, err := decompress(cmd.DataIn[:cmd.Received], len(cmd.DataIn))
	if err != nil {
		return s.terminateAndErr(err)
	}
	defer block.Put(plain)

	if copy(cmd.DataIn, plain) != len(cmd.DataIn) {
		return s.terminateAndErr(errShort)
	}

	return nil
}
