package catalog

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// Changes of file trees come hundreds of times a second, so the log has a compact binary form for them. All other
// commands are JSON, which begins with '{' (FORMATS.md). The binary form consists of: the number of the form (1
// byte, value 1), the time (8, nanoseconds since 1970), the epoch (8), the volume (16), the version of its in-sync
// set (8), and the ops.
const (
	binaryForm = 1
	binaryHead = 41
)

// Encode encodes a command for the log, in a form that every node of the cluster can read.
func (s *State) Encode(c Command) ([]byte, error) {
	b, ok := c.Body.(ChangeTree)
	at := c.Time.UnixNano()
	if !ok || c.Request != "" || s.MayWrite(binarySince) != nil || !time.Unix(0, at).Equal(c.Time) ||
		binaryHead+len(b.Ops) > MaxCommand {
		return Encode(c)
	}
	out := make([]byte, 0, binaryHead+len(b.Ops))
	out = append(out, binaryForm)
	out = binary.BigEndian.AppendUint64(out, uint64(at))
	out = binary.BigEndian.AppendUint64(out, b.Epoch)
	out = append(out, b.Volume[:]...)
	out = binary.BigEndian.AppendUint64(out, b.Version)
	return append(out, b.Ops...), nil
}

// decodeBinary decodes a change of a file tree. The Ops of the result share memory with b.
func decodeBinary(b []byte) (Command, error) {
	if len(b) < binaryHead {
		return Command{}, fmt.Errorf("%w: a change of a share's file tree has only %d bytes", ErrUnreadable, len(b))
	}
	return Command{
		Time: time.Unix(0, int64(binary.BigEndian.Uint64(b[1:]))),
		Body: ChangeTree{
			Epoch:   binary.BigEndian.Uint64(b[9:]),
			Volume:  ids.Volume(b[17:33]),
			Version: binary.BigEndian.Uint64(b[33:]),
			Ops:     b[binaryHead:],
		},
	}, nil
}
