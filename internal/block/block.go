// Package block defines the interface between the users of a volume (the SCSI device server, and the file trees of
// shares) and the mirror, which carries out their I/O. Besides that it has a pool of buffers (buffer.go).
package block

import (
	"errors"

	"github.com/pmsapp/pmsapp/internal/iotrace"
)

// Op is what a Request does.
type Op uint8

const (
	// Read fills Data from the device. A Read of 0 bytes only confirms the epoch: it completes when the node of every
	// in-sync member has confirmed that it has accepted no newer epoch (invariant 11, no stale answers). That round
	// trip begins after Submit, or after the Submit of the first Read with the same Burst.
	Read Op = iota + 1
	// Write writes Data. It completes when the data is durable on every in-sync member (invariant 1, acknowledge).
	Write
	// Zero makes Len bytes read as zeros, and frees their space if possible (SBC-4 UNMAP, WRITE SAME with UNMAP).
	Zero
	// Flush completes when all writes that completed before it are durable on every in-sync member (SBC-4 SYNCHRONIZE
	// CACHE).
	Flush
	// Update reads into Data, calls Modify to change it, and writes it back, as one atomic operation: no overlapping
	// request takes effect in between (SBC-4 COMPARE AND WRITE, ORWRITE).
	Update
	// Map sets Extents to the parts of the range that contain data (SBC-4 GET LBA STATUS). Len may be larger than
	// MaxLen.
	Map
)

// Extent is a range of bytes.
type Extent struct {
	Off int64 `json:"Off"`
	Len int64 `json:"Len"`
}

// The errors that a Request can fail with, in Request.Err. Compare them with errors.Is.
var (
	// ErrRange is returned when Off or Len is outside the device or not a multiple of its logical block.
	ErrRange = errors.New("block: outside the device or not aligned to its blocks")
	// ErrNoSpace is returned when the pool of a member had no space for a write. A host gets DATA PROTECT 27h/07h.
	ErrNoSpace = errors.New("block: a pool is full")
	// ErrMedium is returned when no in-sync member could read or write the range. A host gets MEDIUM ERROR.
	ErrMedium = errors.New("block: medium error on the last replica")
	// ErrHeld is returned when an I/O pause has lasted longer than the setting hold_timeout. A host gets BUSY, or its
	// connection is closed, but it never gets a medium error.
	ErrHeld = errors.New("block: held for longer than hold_timeout")
	// ErrEnded is returned when the mirror was closed, or its epoch has ended, before the request was answered. The
	// request may have been carried out or not. A host gets BUSY, or its connection is closed, and it retries the
	// request, which then reaches the next mirror (invariant 8, fence).
	ErrEnded = errors.New("block: the epoch of this mirror has ended")
)

// Request is one I/O operation. It belongs to the submitter before Submit and after Done was called, and may be
// reused then.
type Request struct {
	Op   Op
	Off  int64 // bytes, a multiple of the logical block
	Len  int64 // bytes, a multiple of the logical block; len(Data) for Read, Write and Update
	Data []byte
	FUA  bool // force unit access: a Write, Update or Zero must be durable even with durability "memory"

	// Discard is set for a Zero that only gives space back. Extents then gets the parts that were left unchanged.
	Discard Discard

	// Modify is called once by an Update, after Data was read. It changes Data to what has to be written. If it
	// returns an error, the request ends with that and nothing is written. The device waits for it, so it must be
	// short, must not block, and must not call the device.
	Modify func(*Request) error
	// Extents is the result of a Map, in ascending order and within the range. The bytes between the extents read as
	// zeros. An extent may include parts of holes, but all data is in extents. It is set before Done is called.
	Extents []Extent
	// The fields Grain and Most let a Map return a coarser result, in which some holes count as data.
	//
	// Grain is the granularity in bytes. A shorter hole may be reported as data, unless it is at Off. The first Grain/2
	// bytes of a longer hole may be reported as data, too. 0 asks for the most exact result.
	//
	// Most is the maximum number of extents, or 0 for no maximum. When it is reached, the last extent may extend to the
	// end of the range, even over holes.
	Grain, Most int64
	// Record may be set for a Map of a share. Each member in reach then durably records the range as changed, as it
	// does for a Zero (appliance/storage/offline/poolmeta/DESIGN.md).
	Record bool

	// MayRetain is set for a Write whose submitter never needs Data again. Only then may the device set Retained
	// before it calls Done. Retained means that a write to a hung disk still uses Data, so the buffer must never be
	// changed or reused.
	MayRetain, Retained bool
	// MayExchange may be set for a Read whose Data is a whole buffer of Get or GetForTransfer. The device may then pass
	// Data to Put, and replace it by another such buffer, which saves a copy. The submitter must look at Data again
	// after Done, even if the Read has failed.
	MayExchange bool
	// Burst may be set for a Read whose SCSI command has arrived at this node in one batch with other commands. The
	// reads of the batch can then share one confirmation of the epoch.
	Burst Burst
	// Connection identifies the host connection that has sent the request. It may be set if the volume is exclusive. A
	// Read may then be answered under the lease, without asking other nodes.
	Connection Connection
	// Sender is the host connection that has sent a Write, also if the volume is not exclusive. It is 0 for the node's
	// own writes. The device may merge adjacent writes of one sender, which then have the same outcome.
	Sender Connection
	// Trace, if not nil, records the time at which the device begins and ends each stage of the request.
	Trace *iotrace.Request

	// Err is set before Done is called.
	Err error
	// Done is called exactly once when the request has ended, from any goroutine, and perhaps before Submit has
	// returned. It must not block.
	Done func(*Request)
	// Owner belongs to the submitter. The device does not use it.
	Owner any
}

// Geometry describes a device. All sizes are bytes.
type Geometry struct {
	Size     int64 `json:"Size"`     // a multiple of Logical
	Logical  int   `json:"Logical"`  // 512 or 4096
	Physical int   `json:"Physical"` // a multiple of Logical, at most 65536
	MaxLen   int64 `json:"MaxLen"`   // the longest Read, Write or Update; Zero may be longer
	// Volatile means that written data may be lost until it was flushed or written with FUA. Such data is lost if all
	// members lose power at the same time. Losses counts how many times unflushed data may have been lost.
	Volatile bool   `json:"Volatile"`
	Losses   uint64 `json:"Losses"`
	// Padding is the end of Size that hosts must neither see nor write to. It is a multiple of Logical.
	Padding int64 `json:"Padding,omitempty"`
}

// VisibleSize returns the size that hosts see.
func (g Geometry) VisibleSize() int64 { return g.Size - g.Padding }

// Device is an open volume.
//
// Order: if two requests overlap (in physical blocks) and at least one of them changes bytes, the one that was
// submitted first takes effect first. This order holds even if nobody waits for the first request's answer any more.
// The device therefore needs no abort operation. The submitter drops the answer to an aborted SCSI command, and later
// commands that overlap the aborted one still take effect after it (invariant 4, dead writes stay dead).
type Device interface {
	Geometry() Geometry
	// Submit starts r and returns immediately. r.Done is called when r has ended. It is safe for concurrent use.
	Submit(r *Request)
}
