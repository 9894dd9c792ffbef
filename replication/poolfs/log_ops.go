package poolfs

import (
	"encoding/binary"
	"strings"
)

// opKind says what an op does.
type opKind uint8

const (
	opCreate opKind = iota + 1 // makes a file or a directory
	opResize                   // makes a file longer
	opMap                      // gives space to units of a file
	opUnmap                    // makes units of a file holes
	opRename                   // renames a file or directory; a file that has the new name is removed
	opRemove                   // removes a file, or a directory with everything in it
)

const (
	mapOpSize  = 1 + 4*4 // bytes in the log
	maxName    = 255     // bytes
	maxFile    = 64 << 40
	rootID     = 1
	createSize = 1 + 4 + 4 + 1 + 8 + 1 // bytes in the log, without the name
	maxOpSize  = createSize + maxName
)

// op is one change of the files. The log consists of ops. So does a checkpoint: its ops rebuild the current state from
// an empty file system.
type op struct {
	kind   opKind
	id     uint32 // the file or directory
	parent uint32 // opCreate, opRename: the directory
	name   string
	dir    bool
	size   int64  // opCreate, opResize
	unit   uint32 // opMap, opUnmap: the first unit, counted from the beginning of the file
	at     uint32 // opMap: the first unit of the device that it gets
	count  uint32 // opMap, opUnmap: how many units
}

func (o op) append(b []byte) []byte {
	be := binary.BigEndian
	b = append(b, byte(o.kind))
	b = be.AppendUint32(b, o.id)
	switch o.kind {
	case opCreate:
		b = be.AppendUint32(b, o.parent)
		dir := byte(0)
		if o.dir {
			dir = 1
		}
		b = append(b, dir)
		b = be.AppendUint64(b, uint64(o.size))
		b = append(append(b, byte(len(o.name))), o.name...)
	case opResize:
		b = be.AppendUint64(b, uint64(o.size))
	case opMap:
		b = be.AppendUint32(b, o.unit)
		b = be.AppendUint32(b, o.at)
		b = be.AppendUint32(b, o.count)
	case opUnmap:
		b = be.AppendUint32(b, o.unit)
		b = be.AppendUint32(b, o.count)
	case opRename:
		b = be.AppendUint32(b, o.parent)
		b = append(append(b, byte(len(o.name))), o.name...)
	}
	return b
}

// reader reads fields from a slice, one after the other. The field short is set if there were too few bytes.
type reader struct {
	b     []byte
	short bool
}

func (r *reader) take(n int) []byte {
	if len(r.b) < n {
		r.short, r.b = true, nil
		return make([]byte, n)
	}
	out := r.b[:n]
	r.b = r.b[n:]
	return out
}

func (r *reader) u8() byte     { return r.take(1)[0] }
func (r *reader) u32() uint32  { return binary.BigEndian.Uint32(r.take(4)) }
func (r *reader) size() int64  { return int64(binary.BigEndian.Uint64(r.take(8))) }
func (r *reader) name() string { return string(r.take(int(r.u8()))) }

// op reads the next op. metadata.apply checks whether its fields make sense.
func (r *reader) op() (o op, err error) {
	o.kind, o.id = opKind(r.u8()), r.u32()
	switch o.kind {
	case opCreate:
		o.parent = r.u32()
		dir := r.u8()
		if dir > 1 {
			return o, corruptError("the log has a file of the unknown type %d", dir)
		}
		o.dir = dir == 1
		o.size, o.name = r.size(), r.name()
	case opResize:
		o.size = r.size()
	case opMap:
		o.unit, o.at, o.count = r.u32(), r.u32(), r.u32()
	case opUnmap:
		o.unit, o.count = r.u32(), r.u32()
	case opRename:
		o.parent, o.name = r.u32(), r.name()
	case opRemove:
	default:
		return o, corruptError("the log has a change of the unknown kind %d", o.kind)
	}
	if r.short {
		return o, corruptError("a change in the log is cut off")
	}
	return o, nil
}

func validName(s string) bool {
	return s != "" && s != "." && s != ".." && len(s) <= maxName && !strings.ContainsAny(s, "/\x00")
}
