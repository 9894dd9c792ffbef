package peer

// Kind says what a Command does.
type Kind uint8

const (
	// Read fills Data with Len bytes of the replica, from Off on. If bytes do not match their checksum, the error is
	// ErrMedium (invariant 16, checksums).
	Read Kind = iota + 1
	// Write stores Data at Off. It is durable when it is answered; with Volatile it may be only in memory. Before any
	// data is written, each region that the write touches is marked active in the write-intent bitmap: if the region is
	// clean, or its intent bit has a lower sequence number, the node durably records Seq for the region, together with
	// Durable. So a region's sequence number never falls while it is active, and a ClearIntents that was sent before a
	// write cannot clear the intent bit of that write.
	Write
	// Zero makes Len bytes at Off read as zeros and frees their space. It is as durable as a Write, and sets
	// write-intent bits in the same way.
	Zero
	// ConfirmEpoch changes nothing. If it succeeds, the node has accepted no epoch above that of the session (invariant
	// 11, no stale answers). Volume is not used.
	ConfirmEpoch
	// ClearIntents makes active regions clean. Regions lists them, each with a sequence number. A region becomes clean
	// if its write-intent bit has that number or a lower one, and if no write to it is in progress. Otherwise it stays
	// active, and that is no error. The replica records Command.Durable in the same step in which a region becomes
	// clean. The error is ErrBusy if some regions have stayed active because their checksums are not verified yet. The
	// others are clean then, and the command can be repeated.
	ClearIntents
	// ReadIntents returns the active regions of the replica with their write-intent bits in Response.Active, and what
	// else the leader needs to know about the replica: Birth, Incarnation, HighestSeq and Recorded. Like a Flush, it
	// makes all earlier writes durable.
	ReadIntents
	// Extents returns, in Response.Extents, the parts of [Off, Off+Len) that hold data, in ascending order. Everything
	// between them reads as zeros. To keep the list short, a part may include holes, but data is never left out. Grain
	// and MaxExtents say how exact the response has to be, and thereby bound its cost.
	Extents
	// Create makes a new replica as Spec describes it. It is durable, reads as zeros, and has no active region. If a
	// replica of the same volume and lineage exists already and was never written to, Create succeeds, so that it is
	// idempotent.
	Create
	// Delete removes the replica from the pool Spec.Pool, or from whatever pool has it if that is zero, and frees its
	// space. It succeeds if there is no replica.
	Delete
	// Reset deletes the node's replica of the volume, if there is one, and creates an empty one, in a single step.
	Reset
	// Checksums reads Len bytes at Off, as Read does, but returns no data: Response.Checksums has the CRC-32C of each
	// block of 4096 bytes. Off is a multiple of 4096. So is Off+Len, unless it is the end of the replica.
	Checksums
	// Grow makes the replica as large as Spec.Size, durably. The new part reads as zeros and is clean. Lineage and
	// Region in Spec must be those of the replica. A replica that is as large already is not changed. Both sizes are
	// multiples of 4096.
	Grow
	// SetOthers tells the replica which other replicas the volume has: Others lists all that the leader knows, at most
	// MaxOthers. The list is durable when SetOthers is answered.
	//
	// For each absent replica (at most MaxAbsent), the receiving replica keeps an out-of-sync bitmap: the regions in
	// which it has, or may have, bytes that the absent replica lacks. If it already has a bitmap for the same ID, it
	// keeps it, and raises its Epoch and Seq to those in the list. If the other replica was in sync until now, a new
	// bitmap begins with the active regions; with All, it begins with all regions. From then on, whatever marks a
	// region active also sets its bit in the out-of-sync bitmap, in the same flush. A bitmap is dropped when its
	// replica is no longer listed as absent.
	SetOthers
	// ReadMissed returns, in Response.Extents, the regions of [Off, Off+Len) that are in the out-of-sync bitmap of
	// Others[0]. If the Birth in Others[0] is zero, it returns the regions that are active or in any out-of-sync bitmap
	// of the replica. The error is ErrInvalid if there is no such bitmap.
	ReadMissed
	// AddMissed adds the regions of Missed to the out-of-sync bitmap of Others[0], durably.
	AddMissed
	// DropMissed removes the regions in Missed from the out-of-sync bitmap of Others[0], except active ones. From then
	// on the bitmap is valid only if the absent replica has reached the Epoch and Seq in Others[0] (see OtherReplica).
	// The node makes these two values durable before it removes a region.
	DropMissed
	// Flush makes all writes durable that the replica has already acknowledged. After a Flush that has failed, the
	// replica has a new incarnation (invariant 10, incarnation).
	Flush
	// Reserve is a hint that most of [Off, Off+Len) will soon be written. The replica may allocate space for holes in
	// it. No byte changes, no region is marked, and holes still read as zeros. It does not matter when Reserve is
	// executed, or whether it succeeds.
	Reserve
	// PrepareSnapshot creates the next undo log in advance, so that neither BeginSnapshot nor the first copy-on-write
	// has to wait for that. It is optional.
	PrepareSnapshot
	// BeginSnapshot begins the snapshot point Point.ID: the replica preserves its current content by copy-on-write.
	// From now on a chunk's old bytes are made durable in the undo log before new ones can reach the disk. No write to
	// the replica may be under way; otherwise the error is ErrInvalid. The point itself is not durable yet. An earlier
	// point that is not durable becomes void.
	BeginSnapshot
	// PersistSnapshot makes the snapshot point Point.ID durable, with all bytes from before it. The error is ErrInvalid
	// if the replica does not have the point, for example because it was opened again since BeginSnapshot.
	PersistSnapshot
	// LabelSnapshot durably records Point.Lineage and Point.Index for a snapshot point that was persisted.
	LabelSnapshot
	// DropSnapshot deletes the snapshot point Point.ID, if the replica has it, and frees what only that point needs.
	// After a crash the point may be there again.
	DropSnapshot
	// ListSnapshots returns the snapshot points of the replica in Response.Points, the oldest first. The error is
	// ErrNoReplica while the list is unknown, because its disk has failed to read a part of its undo logs.
	ListSnapshots
	// ReadSnapshot fills Data with Len bytes at Off, as they were at the snapshot point Point.ID. The error is
	// ErrInvalid if the replica does not have the complete point, ErrMedium if it cannot read these bytes, and
	// ErrNoReplica while a disk error keeps it from knowing whether it has the point. Nodes of earlier versions return
	// ErrMedium in the last case, too.
	ReadSnapshot
	// SnapshotExtents returns, in Response.Extents, the parts of [Off, Off+Len) that had data at the snapshot point
	// Point.ID, in units of 16 KiB. Its errors are those of ReadSnapshot.
	SnapshotExtents
	// SnapshotDiff compares the replica at the snapshot point Point.ID with the replica at the point BasePoint, or with
	// its current bytes if BasePoint is zero. It returns, in Response.Extents, the parts of [Off, Off+Len) that may
	// differ, in units of 16 KiB; everything else is equal. If the two sizes differ, everything beyond the smaller one
	// is returned. MaxExtents is used as for Extents. The errors are those of ReadSnapshot.
	SnapshotDiff
	// BeginSnapshotCopy begins to copy to the replica a snapshot point that it lacks: Point.ID, of Len bytes. The
	// leader then sends, with FillSnapshotCopy, only what differs from the point BasePoint, which must be complete on
	// the replica. Response.Extents has the part, up to the end of the point, that is still to come. If
	// BeginSnapshotCopy is repeated with the same BasePoint, the copy goes on from there; with another one it may start
	// over. If Response.Extents is empty, the replica has the point already. The error is ErrInvalid if BasePoint is
	// not complete on the replica, and ErrNoReplica as for ListSnapshots. The replica has the point only after
	// EndSnapshotCopy. DropSnapshot aborts the copy.
	BeginSnapshotCopy
	// FillSnapshotCopy carries bytes of the snapshot point that is being copied: Data is its content at Off. Off is a
	// multiple of 16 KiB; so is Len, unless the data ends with the point. Each FillSnapshotCopy must begin after the
	// end of the one before. If one of the two points is larger, the part that only one of them has must be sent
	// completely.
	FillSnapshotCopy
	// EndSnapshotCopy finishes the copy of a snapshot point. Wherever FillSnapshotCopy has sent nothing, the point is
	// equal to the copy's BasePoint. When it is answered, the replica has the complete snapshot point durably.
	EndSnapshotCopy
	// SnapshotSpace estimates how much space DropSnapshot of Point.ID would free. Response.Points has one snapshot
	// point, whose Size is the number of bytes; it is 0 if the pool has enough space. The error is ErrInvalid if the
	// replica does not have the point.
	SnapshotSpace
	// FreeSnapshot deletes the snapshot point Point.ID, unless that id is zero, and waits for the space. It is answered
	// when the space of all snapshot points dropped so far is free, except for what cannot be freed without taking more
	// space first. Response.Points has one point, whose Size is about the number of bytes freed.
	FreeSnapshot
	// SnapshotChecksums returns, in Response.Checksums, what Checksums would have returned at the snapshot point
	// Point.ID. Its errors are those of ReadSnapshot.
	SnapshotChecksums
	// RepairSnapshot repairs corrupt data that copy-on-write has saved for a snapshot. Data has Len bytes at Off, as
	// another replica reads them at the snapshot point Point.ID. Saved bytes that match their checksums on this replica
	// are not changed. The error is ErrMedium if some bytes cannot be repaired now, and ErrInvalid if they never can,
	// because Data differs from what copy-on-write had saved. Nodes of earlier versions return ErrMedium in that case,
	// too. The error is ErrNoReplica as for ListSnapshots.
	RepairSnapshot
	// PoisonSnapshotCopy says that no replica can read [Off, Off+Len) of the snapshot point that is being copied. These
	// are whole blocks of 4096 bytes, except at the end. The next FillSnapshotCopy has zeros there. The replica never
	// returns these zeros: reading them is a medium error until RepairSnapshot supplies the right bytes.
	PoisonSnapshotCopy
	// AllocatedExtents returns, in Response.Extents, the parts of [Off, Off+Len) whose bytes are in the replica itself,
	// and not in its source (Spec.Source). They consist of whole chunks of CloneChunk bytes. If the replica has no
	// source, the response is the whole range. MaxExtents is used as for Extents. A chunk may have blocks that are
	// still in the source, because they could not be read when the others were copied. With Strict, such chunks are
	// left out. A flatten sets Strict. The replica then first allocates the chunks that are holes, since nothing has to
	// be copied for them.
	AllocatedExtents
	// Flatten copies the bytes of [Off, Off+Len) that are still only in the clone's source to the replica itself,
	// durably. The content does not change. Regions are marked as by a Write, and KeepReserve is used as for a Write.
	// If nothing has to be copied, nothing is done. The error is ErrMedium if some blocks of the source cannot be read.
	// They stay in the source, and a Write with Repair brings them from another replica. Everything else was copied.
	Flatten
	// DetachSource makes the replica durably forget its source. It succeeds if the replica has no source. The error is
	// ErrInvalid if the replica still needs the source for some bytes: those that AllocatedExtents with Strict leaves
	// out.
	DetachSource
	// SetGeneration announces the volume's new generation, Command.Generation. The leader sends it when it delegates
	// the volume to another node, or takes the volume back. Only the leader's session can send it. From then on the
	// node refuses every command of a lower generation on the volume, with ErrGeneration. When SetGeneration succeeds,
	// the node has finished all commands of lower generations that it had begun, and executes those of the new
	// generation. If finishing the old commands takes longer than 200 ms, the error is ErrBusy, and the leader sends
	// SetGeneration again.
	//
	// The node keeps generations only in memory. So the leader repeats SetGeneration for all volumes that have a
	// generation, as the first commands of each new session. If the node still knows the generation, that changes
	// nothing. The error is ErrGeneration if the node knows a higher one.
	SetGeneration
	// BeginMove tells the node to copy the replicas of Move.Volumes from the pool Move.From to the pool Move.To, with
	// the snapshot points that they read, and keep the copies up to date. The copies do not count as replicas yet. The
	// leader repeats the command, and may name other volumes then; 30 minutes after the last BeginMove the node
	// discards the copies. A BeginMove without volumes discards them at once. The error is ErrBusy while an earlier
	// move of one of the pools is ending.
	BeginMove
	// ReadMove returns, in Response.MoveState, how far the move out of the pool Move.From is, or the error that has
	// ended it. The error is ErrNoReplica if there is no move.
	ReadMove
	// SealMove makes the copies of Move.Volumes equal to the replicas, durably, and turns them into replicas with the
	// same incarnations as the originals. So the node has two replicas of each volume, and changes neither until one is
	// superseded or deleted. After ErrBusy nothing has changed, and the move goes on. After any other error some copies
	// may be replicas.
	SealMove
	// Supersede makes the replicas of Move.Volumes in Move.To the valid ones. Until its process ends, the node ignores
	// those in Move.From, except for a Delete that names their pool.
	Supersede
	// Digests reads Len bytes at Off from the disk, as Read does, but returns no data: Response.Digests has the digest
	// of each Grain bytes. Strict and Background are used as for a Read. Without Strict, suspect blocks
	// (BlockSuspect) get the checksums of their bytes.
	Digests
	// ReadMissedBlocks is a ReadMissed that leaves out the parts of a region which are known not to have been written.
	// The extents consist of whole blocks of 4096 bytes, except at the end of the range. In doubt they are whole
	// regions. Off is the beginning of a region.
	ReadMissedBlocks
	// SnapshotDigests returns, in Response.Digests, the digest of each DigestBlock of [Off, Off+Len) at the snapshot
	// point Point.ID. Its errors are those of ReadSnapshot.
	SnapshotDigests
	// PatchSnapshotCopy is a FillSnapshotCopy whose bytes the replica puts together as Patch says. Len is a multiple of
	// DigestBlock, and at most MaxPatch. The error is ErrInvalid if the replica finds no block for one of the digests.
	PatchSnapshotCopy
	// SetLineage durably gives the replica the lineage Spec.Lineage. Its data and snapshot points stay. With Strict it
	// first gets a new Birth and forgets the other replicas, so that no out-of-sync bitmap applies to it any more. It
	// does the same if its InSyncRecord names a replica for which it has out-of-sync regions, because these may hold
	// unacknowledged writes. A replica that has the lineage already is not changed.
	SetLineage
	// Prune frees the old bytes in [Off, Off+Len) that no snapshot point needs after a rollback to the point Point.ID,
	// because nobody reads them or because the replica has the same bytes again. No point's content changes. Without
	// Strict, more of the rollback follows: the replica then merges no undo logs, and saves no old bytes that its
	// points have already. Its errors are those of ReadSnapshot.
	Prune
	// EstimateRollback returns, in Response.RollbackSpace, the space of the pool. Unless Point.ID is zero, it adds what
	// a rollback with prunings to that snapshot point would take. Its errors are those of ReadSnapshot.
	EstimateRollback
	// retiredKind is the CheckBlocks of release 0.6.0. It is refused, so that such a leader repairs no suspect block
	// without copy-on-write.
	retiredKind
	// CheckBlocks reads Len bytes at Off, as Checksums does, and says in Response.Checks how each block relates to its
	// stored checksum. A mismatch is no error. Nodes of release 0.6.0 answer with ErrInvalid. With Repair, a block that
	// the disk cannot read is no error either: it is BlockCorrupt. Nodes of release 0.7.0 ignore Repair.
	CheckBlocks
	// ContinueSnapshotCopy is a PatchSnapshotCopy for the ranges in Patch.Ranges, which have Len bytes together, at
	// most MaxPatches. Off is the offset up to which the point was copied so far; otherwise the error is ErrInvalid.
	// Nodes of release 0.6.0 answer with ErrInvalid, too.
	ContinueSnapshotCopy
	// Poison makes the whole blocks of [Off, Off+Len) unreadable until they are rewritten: they durably get a wrong
	// checksum and a corruption mark. Regions are marked, and snapshots keep the old bytes, as for a Write. Nodes of
	// release 0.7.0 answer with ErrInvalid.
	Poison
)

// trait is a property that kinds of commands share. Code that executes or forwards commands depends on it.
type trait uint8

const (
	traitRange       trait = 1 << iota // Off and Len name bytes of a replica, in whole sectors of 512 bytes
	traitData                          // Data has Len bytes
	traitReads                         // if the disk fails, it has failed to read, not to write
	traitWrites                        // it changes bytes of the replica: it needs a Seq, and marks regions
	traitCreates                       // it makes a replica in the pool that Spec names, and needs none that exists
	traitNoTimeout                     // it may take any time: see HasNoTimeout
	traitDurableOnly                   // it concerns only durable state: see IgnoresIncarnation
)

// traits has the traits of every kind. A kind without an entry has none.
var traits = [...]trait{
	Read:               traitRange | traitData | traitReads,
	Write:              traitRange | traitData | traitWrites,
	Zero:               traitRange | traitWrites,
	ConfirmEpoch:       0,
	ClearIntents:       0,
	ReadIntents:        traitReads,
	Extents:            traitRange | traitReads,
	Create:             traitCreates | traitNoTimeout,
	Delete:             traitNoTimeout,
	Reset:              traitCreates | traitNoTimeout,
	Checksums:          traitRange | traitReads,
	Grow:               traitNoTimeout,
	SetOthers:          0,
	ReadMissed:         traitRange | traitReads,
	AddMissed:          0,
	DropMissed:         0,
	Flush:              0,
	Reserve:            traitRange,
	PrepareSnapshot:    traitNoTimeout,
	BeginSnapshot:      0,
	PersistSnapshot:    0,
	LabelSnapshot:      traitDurableOnly,
	DropSnapshot:       traitDurableOnly,
	ListSnapshots:      traitReads | traitDurableOnly,
	ReadSnapshot:       traitRange | traitData | traitReads | traitDurableOnly,
	SnapshotExtents:    traitRange | traitReads | traitDurableOnly,
	SnapshotDiff:       traitRange | traitReads | traitDurableOnly,
	BeginSnapshotCopy:  traitNoTimeout | traitDurableOnly,
	FillSnapshotCopy:   traitRange | traitData | traitDurableOnly,
	EndSnapshotCopy:    traitNoTimeout | traitDurableOnly,
	SnapshotSpace:      traitReads | traitNoTimeout | traitDurableOnly,
	FreeSnapshot:       traitNoTimeout | traitDurableOnly,
	SnapshotChecksums:  traitRange | traitReads | traitDurableOnly,
	RepairSnapshot:     traitRange | traitData | traitDurableOnly,
	PoisonSnapshotCopy: traitRange | traitDurableOnly,
	AllocatedExtents:   traitRange | traitReads,
	Flatten:            traitRange | traitWrites,
	DetachSource:       traitNoTimeout | traitDurableOnly,
	SetGeneration:      0,
	BeginMove:          0,
	ReadMove:           0,
	SealMove:           0,
	Supersede:          0,
	Digests:            traitRange | traitReads,
	ReadMissedBlocks:   traitRange | traitReads,
	SnapshotDigests:    traitRange | traitReads | traitDurableOnly,
	PatchSnapshotCopy:  traitRange | traitDurableOnly,
	SetLineage:         traitNoTimeout | traitDurableOnly,
	Prune:              traitNoTimeout | traitDurableOnly,
	EstimateRollback:   traitReads | traitNoTimeout | traitDurableOnly,
	CheckBlocks:        traitRange | traitReads,

	ContinueSnapshotCopy: traitDurableOnly,
	Poison:               traitRange | traitWrites,
}

func (k Kind) hasTrait(t trait) bool { return int(k) < len(traits) && traits[k]&t != 0 }

// IsKnown reports whether k is one of the kinds above.
func (k Kind) IsKnown() bool { return k > 0 && int(k) < len(traits) && k != retiredKind }

// HasRange reports whether Off and Len name bytes of a replica.
func (k Kind) HasRange() bool { return k.hasTrait(traitRange) }

// HasData reports whether the command carries Len bytes in Data, to the node or back.
func (k Kind) HasData() bool { return k.hasTrait(traitData) }

// SendsData reports whether the command carries Data to the node.
func (k Kind) SendsData() bool { return k.HasData() && !k.Reads() }

// Reads reports whether ErrMedium means that the disk has failed to read, and not to write.
func (k Kind) Reads() bool { return k.hasTrait(traitReads) }

// ChangesData reports whether the command may change bytes of the replica.
func (k Kind) ChangesData() bool { return k.hasTrait(traitWrites) }

// CreatesReplica reports whether the command makes a replica, in the pool that Spec names.
func (k Kind) CreatesReplica() bool { return k.hasTrait(traitCreates) }

// IgnoresIncarnation reports whether the command is only about snapshot points that were persisted, or about the source
// of a clone. Both are durable. So it does not matter whether the replica may have lost writes that it had in memory,
// and the command need not be meant for its current incarnation.
func (k Kind) IgnoresIncarnation() bool { return k.hasTrait(traitDurableOnly) }

// HasNoTimeout reports whether commands of this kind are exempt from the session's command timeout. Such commands make,
// free or resize files, and no guest waits for them. If any other command hangs, the session ends, so that the mirror
// does not wait for a member whose disk hangs while its node still answers.
func (k Kind) HasNoTimeout() bool { return k.hasTrait(traitNoTimeout) }
