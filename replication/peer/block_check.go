package peer

// CheckedBlock is the number of bytes that a BlockCheck describes. The last block of a replica may be shorter.
const CheckedBlock = 4096

// BlockState says how the bytes of a block relate to its stored checksum.
type BlockState uint8

const (
	// BlockIntact says that the bytes match their checksum, or that there is none.
	BlockIntact BlockState = iota
	// BlockCorrupt says that the bytes differ from a checksum that is current.
	BlockCorrupt
	// BlockSuspect says that the bytes differ from a checksum that may be out of date after a crash. So they were
	// written shortly before the crash, or are corrupt.
	BlockSuspect

	// NumBlockStates is the number of states.
	NumBlockStates = iota
)

// BlockCheck describes one block of a replica.
type BlockCheck struct {
	State  BlockState
	CRC    uint32 // the BlockCRC of its bytes
	Hash   uint32 // the BlockHash of its bytes
	Stored uint32 // the checksum that the replica has stored for it
	// IsInSource says that a clone reads the block from its source, so Stored means nothing. Only a CheckBlocks with
	// Repair sets it.
	IsInSource bool
}

// CheckOf describes an intact block with the bytes b.
func CheckOf(b []byte) BlockCheck {
	hash := BlockHash(b)

	return BlockCheck{CRC: BlockCRC(b), Hash: hash, Stored: hash}
}

// IsSuspect reports whether the block differs from a checksum that may be out of date.
func (b BlockCheck) IsSuspect() bool { return b.State == BlockSuspect }

// Matches reports whether the block's bytes match a stored checksum.
func (b BlockCheck) Matches(sum uint32) bool { return b.Hash == sum || b.CRC == sum }

// BlockChecks is the response to CheckBlocks.
type BlockChecks struct {
	Blocks []BlockCheck
	// AreHintsDurable says that the replica kept a checksum log until its crash. So the stored checksum of a suspect
	// block is that of its last acknowledged write or of a later one, and nobody has got the suspect bytes.
	AreHintsDurable bool
}
