// Package remote carries the commands of package peer between nodes, over iSCSI. Dialer and Session run on the leader,
// and on nodes that serve volumes in its place: they implement peer.Dialer, peer.ServerDialer and peer.Session with an
// initiator.Session. Server and Handler run on the node that holds the replicas: they decode commands, pass them to a
// peer.Session for the node's own replicas, and encode the responses. A Handler does not depend on the iSCSI target
// that carries it; appliance/hosts/targets connects the two.
//
// # Login
//
// The target's name is TargetName(node). Each end proves by CHAP that it knows the cluster's key (Secrets). Header and
// data digests are CRC32C. The initiator sends two vendor keys:
//
//	X-app.pmsapp.cluster=<cluster id>
//	X-app.pmsapp.epoch=<decimal>
//
// A node that serves volumes in the leader's place sends a third one:
//
//	X-app.pmsapp.server=<id of that node>
//
// The node returns all of them. A node of an older version does not return the third one, and Dialer.OpenServer then
// ends the session. If the node has accepted a higher epoch, it refuses the login (02/02) with
// X-app.pmsapp.accepted=<that epoch>, and Dialer.Open returns a *peer.EpochError.
//
// The initiator also offers X-app.pmsapp.compression=s2. Unless the node returns that, which release 0.6.0 does not,
// byte 5 of each CDB is 0.
//
// # Commands
//
// Every command is a variable-length CDB (SPC-4 4.2.3) of 64 bytes, sent to LUN 0. Numbers are big-endian.
//
//	byte  0     7Fh
//	      1     0 (control)
//	      2     1 (version of this layout)
//	      3     flags: 1 for Strict (Read, Write, Zero, Digests); 2 for Volatile (Write, Zero);
//	            4 for Repair (Read, Write, Zero, CheckBlocks);
//	            8 for KeepReserve (Write, Zero, Flatten); 16 for Background (Read, Write, Zero, Digests)
//	            32 for OfMemoryVolume (Write, Zero, Flatten); 64 for RecordZeroed (Extents, ReadIntents)
//	      4     Discard (Extents), or 0
//	      5     1 if the Data-Out is compressed; 2 if the Data-In may be (Read, ReadSnapshot); or 0
//	      6     0
//	      7     56 (additional CDB length)
//	      8..9  service action, see below
//	     10..11 0
//	     12..15 Generation, or 0
//	     16..31 volume id
//	     32..39 offset in bytes
//	     40..47 length in bytes
//	     48..55 Seq; FENCE: the epoch again; FETCH: the token; Delete: the first half of the pool's id, or 0;
//	            Extents, AllocatedExtents, Digests: Grain, or 0; commands about a snapshot point, except
//	            LabelSnapshot: the first half of the point's id
//	     56..63 Durable; Delete, and commands about a snapshot point: the second half of the id;
//	            Extents, AllocatedExtents: MaxExtents, or 0
//
// The first five service actions belong to the session itself. The others carry the peer.Kind of the same name.
//
//	F001h FENCE               Data-In: a response with a FenceReport. It is the first command of each session. In
//	                          the session of a server it fences nothing, and only opens the session with the
//	                          node's own replicas
//	F002h POLL                Data-In: a response with a FenceReport
//	F003h FETCH               Data-In: the body of the response with the token Seq, from offset on
//	F004h PROGRESS            Data-In: for how many nanoseconds (8) a disk has made no progress although commands
//	                          of this session wait for it; nothing if none waits. It is an immediate command,
//	                          sent while another is late
//	F005h STORE               Data-Out: the ids (16 each) of Kept, for the EstimateRollback with the same token in the
//	                          place of Off. No command has both Data-Out and Data-In
//	F010h Read                Data-In: the data
//	F011h Write               Data-Out: the data
//	F012h Zero
//	F013h ConfirmEpoch
//	F014h ClearIntents        Data-Out: 12 bytes for each region: region (4), Seq (8)
//	F015h ReadIntents         Data-In: a response with the replica's birth (16), its incarnation (16), the highest
//	                          Seq (8), the number of OtherReplicas (4), these (72 bytes each), and 12 bytes for
//	                          each active region: region (4), Seq (8)
//	F016h Extents             Data-In: a response with 16 bytes for each extent: offset (8), length (8)
//	F017h Create              Data-Out: a Spec
//	F018h Delete
//	F019h Reset               Data-Out: a Spec
//	F01Ah Checksums           Data-In: a response with the CRC-32C (4) of each block of 4096 bytes
//	F01Bh Grow                Data-Out: a Spec
//	F01Ch SetOthers           Data-Out: an OtherReplica (72 bytes) for each other replica
//	F01Dh ReadMissed          Data-In: as Extents. Seq and Durable have the Birth of the absent replica, or zeros
//	F01Eh AddMissed           Data-Out: the absent replica as an OtherReplica, and 16 bytes for each extent
//	F01Fh DropMissed          Data-Out: as AddMissed
//	F020h Flush
//	F021h Reserve
//	F022h PrepareSnapshot
//	F023h BeginSnapshot
//	F024h PersistSnapshot
//	F025h LabelSnapshot       Data-Out: a SnapshotPoint
//	F026h DropSnapshot
//	F027h ListSnapshots       Data-In: a response with 52 bytes for each SnapshotPoint: id (16), lineage (16),
//	                          index (8), size (8), flags (4; bit 0: Complete, bit 1: Corrupt, and from bit 2 on
//	                          UndoBytes in MiB)
//	F028h ReadSnapshot        Data-In: the data
//	F029h SnapshotExtents     Data-In: as Extents
//	F02Ah SnapshotDiff        Data-In: as Extents
//	F02Bh BeginSnapshotCopy   Data-In: as Extents
//	F02Ch FillSnapshotCopy    Data-Out: the data
//	F02Dh EndSnapshotCopy
//	F02Eh SnapshotSpace       Data-In: as ListSnapshots
//	F02Fh FreeSnapshot        Data-In: as ListSnapshots
//	F030h SnapshotChecksums   Data-In: as Checksums
//	F031h RepairSnapshot      Data-Out: the data
//	F032h PoisonSnapshotCopy
//	F033h AllocatedExtents    Data-In: as Extents
//	F034h Flatten
//	F035h DetachSource
//	F036h SetGeneration
//	F037h BeginMove           Data-Out: the old pool (16), the new pool (16), and the id of each volume (16)
//	F038h ReadMove            the old pool in the place of Seq and Durable; Data-In: done (8), total (8),
//	                          1 if ready (4)
//	F039h SealMove            Data-Out: as BeginMove
//	F03Ah Supersede           Data-Out: as BeginMove
//	F03Bh Digests             Data-In: a response with a digest (32) for each Grain bytes
//	F03Ch ReadMissedBlocks    as ReadMissed
//	F03Dh SnapshotDigests     Data-In: a response with a digest (32) for each block of 4096 bytes
//	F03Eh PatchSnapshotCopy   Data-Out: two ids of points (16 each), a digest (32) for each block, and whole blocks
//	F03Fh SetLineage          Data-Out: a Spec. It uses the flag Strict
//	F040h Prune               It uses the flag Strict
//	F041h EstimateRollback    the token of a STORE in the place of Off, or 0; Data-In: Size, Free, Needs and Growth
//	                          (8 each)
//	F042h                     is refused
//	F043h CheckBlocks         Data-In: a response with 1 for AreHintsDurable or 0, and for each block of 4096 bytes
//	                          its state, its CRC, its hash and its stored checksum (4 each). 100h is added to the
//	                          state for IsInSource
//	F044h ContinueSnapshotCopy
//	                          Data-Out: the number of ranges (4), the offset and the length of each (8 each), and
//	                          the rest as for PatchSnapshotCopy
//	F045h Poison              as Zero
//
// The CDBs of SnapshotExtents, SnapshotDiff and BeginSnapshotCopy have 88 bytes. The additional ones are BasePoint (16)
// and MaxExtents (8).
//
// A Spec is "PMSS", version 1 (2), logical block size or 0 (2), volume id (16), lineage (16), pool id (16), size (8),
// region (8): 72 bytes. If the replica is that of a clone, the version is 2, and the Source follows: volume id (16), id
// of the point (16), size of the point (8).
//
// An OtherReplica is the node (16), pool (16) and birth (16) of a replica, flags (4; bit 0: absent, bit 1: all, bit 2:
// FromLastRun), FirstMissed (4), epoch (8), Seq (8).
//
// # Responses
//
// Data without a fixed size is sent as a response: "PMSA", version 1 (2), the service action (2), the length of the
// body (8), a token (8), and the body. If the Data-In that the initiator offers is too short, it gets only the
// beginning of the body. The node then keeps the body, and the token is not 0: FETCH with that token reads the rest.
// So the leader gets a consistent response, even if the node's state changes between the FETCH commands.
//
// The body for a FenceReport has the highest epoch (8), the number of pools (4), and for each pool: pool id (16), flags
// (4; bit 0: busy, bit 1: reverted, bit 2: progressing), Previous (8), number of epoch ranges (4), number of replicas
// (4), for each range Lo (8) and Hi (8), and for each replica: volume id (16), lineage (16), pool id (16), size (8),
// region (8), flags (4; bit 0: foreign, bit 1: a Source follows), incarnation (16), Seq (8), Durable (8), number of
// active regions (4), and perhaps a Source. No node of an older release gets a Source: clones exist only after the
// upgrade of the cluster. If FENCE or POLL has the flag Strict, which older releases neither set nor read, bit 2 of a
// replica's flags says that its InSyncRecord comes last: the number of pools (4), and the id of each (16). Bit 3
// says that the logical block size is 512, and bit 4 that it is 4096. Older releases ignore both.
//
// A Write or a Zero that has waited at its disk (peer.DiskWait) has sense data with its status GOOD: 7Fh, 0, the
// wait in nanoseconds (8), the id of the neighbour or 0 (16), and then Excused (8), Mirrored (8) and PerMB (8). Release
// 0.8.0 lacks these three fields, and excuses the whole wait. Older releases ignore all of it.
//
// # Compressed data
//
// Compressed data has the length of an S2 block (4), the XXH3 of the plain data (8), the block, and zeros up to a
// multiple of 4096 bytes. The CDB has the plain length. Data-In that may be compressed is so if it is shorter.
//
// # Errors
//
// An error is a CHECK CONDITION with fixed-format sense data of 26 bytes. The last 8 bytes are the accepted epoch, or
// 0:
//
//	ErrNoSpace       DATA PROTECT     27h/07h  space allocation failed write protect; byte 11 is 1 for ErrFileTooLarge
//	ErrMedium        MEDIUM ERROR     11h/00h  unrecovered read error; 0Ch/00h write error
//	ErrInvalid       ILLEGAL REQUEST  24h/00h  invalid field in CDB; 20h/00h for an unknown command
//	                 ILLEGAL REQUEST  2Ch/00h  a command before FENCE, or FENCE twice
//	ErrNoReplica     ILLEGAL REQUEST  80h/01h
//	ErrNoSource      ILLEGAL REQUEST  80h/04h
//	ErrEpoch         ABORTED COMMAND  80h/02h  the session can execute nothing any more
//	ErrLost          ABORTED COMMAND  80h/03h  the session can execute nothing any more
//	ErrGeneration    ILLEGAL REQUEST  80h/05h  the session goes on, also after the next two
//	ErrNotAnnounced  NOT READY        80h/06h
//	ErrBusy          NOT READY        80h/07h  byte 11 is 1 for ErrBusyProgressing
//
// Any other status or sense data ends the session at the leader's end, because the leader cannot know what the node
// has done.
package remote
