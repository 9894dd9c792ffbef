package sim

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/pmsapp/pmsapp/replication/peer"
)

// blockSize is the size of a logical block in bytes. A write changes a block as a whole or not at all, and
// linearizability is checked for each block.
const blockSize = 512

type opKind uint8

const (
	opRead opKind = iota
	opWrite
	opZero
	opFlush
	opLoss // data that was not flushed may be lost; this is an event in the cluster, not a command
	// A swap is an atomic read-modify-write, like COMPARE AND WRITE. It returns the old value and writes its own, or
	// refuses to; then it counts as a read.
	opSwap
	// A volume is rolled back to a snapshot, whose values are in the field got. This is an event in the cluster, not a
	// command.
	opRollback
)

func (k opKind) String() string {
	return [...]string{"read", "write", "zero", "flush", "loss", "swap", "return"}[k]
}

// op is a command of a client. Most times are numbers of events, so that no two of them are equal.
type op struct {
	id       uint32 // unique within a run
	former   uint32 // the value of an earlier write that this one writes again, or 0
	client   int
	kind     opKind
	vol      int
	block, n int // the first block and the number of blocks
	fua      bool
	call     int64    // when it was sent
	ret      int64    // when it was answered with success; 0 if it was not
	got      []uint32 // the values that a read, a swap or a rollback has found, by block
	at       time.Duration

	// The fields below are known only to the simulation.
	node  int        // the node that submitted it to a mirror
	epoch peer.Epoch // the mirror's epoch; 0 if it was not submitted
	// serving is how often a node had begun to serve the volume when the command was submitted.
	serving int
	order   int64 // when it was submitted
	// settled is a time after which the command changes no byte that anybody can see (invariants 4, 7 and 8). It is 0
	// if there is no such time.
	settled int64
	late    bool // BreakDeadWrites has delayed it
	// abandonedAt is the time at which the host ended the session while this command had no answer; 0 if it did not.
	abandonedAt int64
	unmapped    bool // its host had lost the volume when it was submitted
	replaced    bool // the mirror had been replaced when it was submitted
}

// value returns what a write leaves in each of its blocks.
func (o *op) value() uint32 { return cmp.Or(o.former, o.id) }

// end returns the time by which the command has taken effect, if it ever does. It returns 0 if there is no such time.
func (o *op) end() int64 {
	if o.ret == 0 || o.settled != 0 && o.settled < o.ret {
		return o.settled
	}
	return o.ret
}

// isOutcomeUnknown tells whether it is unknown if the command has changed its blocks. Each block may have changed or
// not.
func (o *op) isOutcomeUnknown() bool { return o.ret == 0 }

// returnsValues reports whether the command has returned the values that it found.
func (o *op) returnsValues() bool {
	return (o.kind == opRead || o.kind == opSwap) && !o.isOutcomeUnknown()
}

func (o *op) String() string {
	return fmt.Sprintf("%s #%d of client %d, volume %d, blocks %d+%d", o.kind, o.id, o.client, o.vol, o.block, o.n)
}

// history has all commands that the clients have sent.
type history struct {
	ops   []*op
	clock int64
}

// tick returns the number of the next event.
func (h *history) tick() int64 { h.clock++; return h.clock }

// fillBlock fills a block with its number and a value, repeated every 16 bytes. So readBlock notices a torn or
// misplaced block.
func fillBlock(b []byte, block int, value uint32) {
	if value == 0 {
		clear(b)
		return
	}
	binary.LittleEndian.PutUint64(b, uint64(block)+0x5151_0000_0000)
	binary.LittleEndian.PutUint64(b[8:], uint64(value))
	for n := 16; n < len(b); n *= 2 {
		copy(b[n:], b[:n])
	}
}

// readBlock returns the value in a block's bytes. It returns an error if no such block was ever written in this place.
func readBlock(b []byte, block int) (uint32, error) {
	first, value := binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint64(b[8:])
	if first == 0 && value == 0 {
		for _, c := range b {
			if c != 0 {
				return 0, fmt.Errorf("block %d is torn: it begins with zeros", block)
			}
		}
		return 0, nil
	}
	if first != uint64(block)+0x5151_0000_0000 {
		return 0, fmt.Errorf("block %d holds the bytes of another place: %x %x", block, first, value)
	}
	for i := 16; i < len(b); i += 16 {
		if binary.LittleEndian.Uint64(b[i:]) != first || binary.LittleEndian.Uint64(b[i+8:]) != value {
			return 0, fmt.Errorf("block %d is torn: value %d at its begin, %d at byte %d", block, value,
				binary.LittleEndian.Uint64(b[i+8:]), i)
		}
	}
	return uint32(value), nil
}

// registerModel is the model of one block for porcupine. The input of a step is an *op. If the op's outcome is unknown,
// it may have happened or not.
func registerModel(block int, first uint32) porcupine.Model {
	m := porcupine.NondeterministicModel{
		Init: func() []any { return []any{first} },
		Step: func(state, input, _ any) []any {
			o := input.(*op)
			switch {
			case o.kind == opRead:
				if o.got[block-o.block] == state.(uint32) {
					return []any{state}
				}
				return nil
			case o.kind == opRollback:
				return []any{o.got[block]}
			case o.kind == opZero && o.isOutcomeUnknown():
				if state.(uint32) == 0 {
					return []any{state}
				}
				return []any{state, uint32(0)}
			case o.kind == opZero:
				return []any{uint32(0)}
			case o.kind == opWrite && o.isOutcomeUnknown():
				return []any{state, o.value()}
			case o.kind == opSwap && !o.isOutcomeUnknown() && o.got[block-o.block] != state.(uint32):
				return nil
			}
			return []any{o.value()}
		},
		Equal: func(a, b any) bool { return a == b },
	}
	return m.ToModel()
}

// deterministicModel is the same model without ops of unknown outcome. It is faster.
func deterministicModel(block int, first uint32) porcupine.Model {
	return porcupine.Model{
		Init: func() any { return first },
		Step: func(state, input, _ any) (bool, any) {
			switch o := input.(*op); o.kind {
			case opRead:
				return o.got[block-o.block] == state.(uint32), state
			case opZero:
				return true, uint32(0)
			case opRollback:
				return true, o.got[block]
			case opSwap:
				return o.isOutcomeUnknown() || o.got[block-o.block] == state.(uint32), o.value()
			default:
				return true, o.value()
			}
		},
	}
}

// volatileBlock is the state of a block whose unflushed data may be lost. It has the block's present value, and the
// values that the block may have after a loss.
type volatileBlock struct {
	value             uint32
	possibleAfterLoss []uint32
}

func (c volatileBlock) set(v uint32) volatileBlock {
	return volatileBlock{v, append(slices.Clone(c.possibleAfterLoss), v)}
}

// volatileModel is the model of a block in a volume that may lose unflushed data.
func volatileModel(block int, first uint32) porcupine.Model {
	m := porcupine.NondeterministicModel{
		Init: func() []any { return []any{volatileBlock{first, []uint32{first}}} },
		Step: func(state, input, _ any) []any {
			s, o := state.(volatileBlock), input.(*op)
			switch {
			case o.kind == opFlush:
				return []any{volatileBlock{s.value, []uint32{s.value}}}
			case o.kind == opLoss:
				var out []any
				for i, v := range s.possibleAfterLoss {
					if !slices.Contains(s.possibleAfterLoss[:i], v) {
						out = append(out, volatileBlock{v, []uint32{v}})
					}
				}
				return out
			case o.kind == opRead:
				if o.got[block-o.block] == s.value {
					return []any{s}
				}
				return nil
			case o.kind == opRollback:
				return []any{volatileBlock{o.got[block], []uint32{o.got[block]}}}
			case o.kind == opZero && o.isOutcomeUnknown():
				return []any{s, s.set(0)}
			case o.kind == opZero:
				return []any{s.set(0)}
			case o.kind == opWrite && o.isOutcomeUnknown() && o.former != 0:
				return []any{s, s.set(o.value())}
			case o.kind == opSwap && !o.isOutcomeUnknown() && o.got[block-o.block] != s.value:
				return nil
			case o.fua && !o.isOutcomeUnknown():
				return []any{volatileBlock{o.value(), []uint32{o.value()}}}
			}
			return []any{s.set(o.value())}
		},
		Equal: func(a, b any) bool {
			return a.(volatileBlock).value == b.(volatileBlock).value &&
				slices.Equal(a.(volatileBlock).possibleAfterLoss, b.(volatileBlock).possibleAfterLoss)
		},
	}
	return m.ToModel()
}

// check checks with porcupine that the given blocks of a volume are linearizable within an era.
func (h *history) check(vol int, s era, blocks []int) error {
	for _, b := range blocks {
		if err := h.checkBlock(vol, s, b); err != nil {
			return err
		}
	}
	return nil
}

func (h *history) checkBlock(vol int, s era, block int) error {
	seen := map[uint32]bool{}
	for _, o := range h.ops {
		if o.returnsValues() && o.covers(vol, block) && s.has(o) {
			seen[o.got[block-o.block]] = true
		}
	}
	var ops []porcupine.Operation
	unknown := false
	losses := slices.ContainsFunc(h.ops, func(o *op) bool { return o.kind == opLoss && o.vol == vol })
	for _, o := range h.ops {
		switch {
		case losses && o.vol == vol && (o.kind == opLoss || o.kind == opFlush && !o.isOutcomeUnknown()):
		case !o.covers(vol, block) || !s.has(o):
			continue
		case o.kind == opRead && o.isOutcomeUnknown():
			continue // a read without an answer tells nothing
		case o.kind == opRollback && o.ret == 0:
			continue // the volume has not been served since
		case (o.kind == opWrite || o.kind == opSwap) && o.isOutcomeUnknown() && !seen[o.value()]:
			continue // it may never have happened, and nobody has read its value
		}
		ret := o.end()
		if ret == 0 {
			ret = h.clock + 1
		}
		unknown = unknown || (o.kind == opZero || o.former != 0) && o.isOutcomeUnknown()
		ops = append(ops, porcupine.Operation{ClientId: o.client, Input: o, Call: o.call, Return: max(ret, o.call)})
	}
	model := deterministicModel(block, s.begin(block))
	if unknown {
		model = registerModel(block, s.begin(block))
	}
	if losses {
		model = volatileModel(block, s.begin(block))
	}
	switch porcupine.CheckOperationsTimeout(model, ops, 20*time.Second) {
	case porcupine.Ok:
		return nil
	case porcupine.Unknown:
		return fmt.Errorf("volume %d, block %d: porcupine found no answer in time for %d operations", vol, block,
			len(ops))
	}
	return fmt.Errorf("volume %d, block %d is not linearizable in %v from %d on:\n%s", vol, block, s, s.begin(block),
		h.describeBlock(vol, block))
}

func (o *op) covers(vol, block int) bool {
	return o.vol == vol && o.block <= block && block < o.block+o.n
}

// describeBlock returns a text with all commands that covered a block.
func (h *history) describeBlock(vol, block int) string {
	s := ""
	for _, o := range h.ops {
		if !o.covers(vol, block) {
			continue
		}
		end := fmt.Sprint(o.ret)
		if o.ret == 0 {
			end = "no success"
		}
		if o.settled != 0 {
			end += fmt.Sprintf(", settled %d", o.settled)
		}
		got := ""
		if o.returnsValues() {
			got = fmt.Sprintf(" -> %d", o.got[block-o.block])
		}
		s += fmt.Sprintf("  %10.6f [%d, %s] node %d epoch %d: %v%s\n", o.at.Seconds(), o.call, end, o.node, o.epoch, o,
			got)
	}
	return s
}
