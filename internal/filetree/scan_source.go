package filetree

import (
	"errors"
	"io"
)

// scanBuffer is how many bytes of a stream a scanner holds. It is more than the longest string.
const scanBuffer = 64 << 10

// scanSource is the stream from which a scanner gets more bytes.
type scanSource struct {
	r   io.Reader
	buf []byte
	err error // the error of r, unless that is its end
}

// need makes s.b at least n bytes long, if the stream still has that many.
func (s *scanner) need(n int) {
	if len(s.b) < n && s.more != nil {
		s.refill()
	}
}

func (s *scanner) refill() {
	from := s.more
	kept := copy(from.buf, s.b)
	n, err := io.ReadFull(from.r, from.buf[kept:])
	if s.b = from.buf[:kept+n]; err == nil {
		return
	}
	if s.more = nil; !isEnd(err) {
		from.err = err
	}
}

// isEnd tells whether an error of io.ReadFull only means that the stream has ended.
func isEnd(err error) bool { return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) }
