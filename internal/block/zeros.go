package block

import "bytes"

// IsZero reports whether b has only zeros. That is true of an empty slice. It compares each byte with the next one,
// which uses the processor's vector instructions, and stops at the first difference.
func IsZero(b []byte) bool {
	return len(b) == 0 || b[0] == 0 && bytes.Equal(b[1:], b[:len(b)-1])
}
