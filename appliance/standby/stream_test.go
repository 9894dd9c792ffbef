package standby

import (
	"bytes"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// FuzzStream: whatever the primary sends, the frames are ascending, within the volume, and of a bounded size.
func FuzzStream(f *testing.F) {
	const size = 4 << 20
	f.Add(streamOf(dataFrame(0, 512), frame{kind: frameZeros, off: 4096, len: 2 << 20},
		frame{kind: frameUnreadable, off: 3 << 20, len: 4096}, frame{kind: frameProgress, off: size},
		frame{kind: frameEnd, off: size}))
	f.Add(appendData(streamOf(), 8192, bytes.Repeat([]byte("data"), 4096)))
	f.Add(streamOf(frame{kind: frameFailed, payload: []byte("why")}))
	f.Add(streamOf(frame{kind: frameZeros, off: 1<<63 - 512, len: 1024}))
	f.Fuzz(func(t *testing.T, b []byte) {
		r := frameReader{r: bytes.NewReader(b), end: size, logical: 512}
		for at := int64(0); ; {
			f, err := r.next()
			if err != nil {
				return
			}
			data := int64(0)
			if f.kind == frameData {
				data = f.len
			}
			if f.off < at || f.len < 0 || f.len > size || f.off > size-f.len || (f.off|f.len)%512 != 0 ||
				data > maxPart ||
				int64(len(f.payload)) != data || f.kind == frameCompressed || f.kind > frameEnd {
				t.Fatalf("after %d: kind %d, %d bytes at %d, with %d", at, f.kind, f.len, f.off, len(f.payload))
			}
			at = f.off + f.len
		}
	})
}

// TestStreamFormat pins the bytes that docs/dev/FORMATS.md describes.
func TestStreamFormat(t *testing.T) {
	want := "PMSSTB\x00\x01" + "\x03\x00\x00\x00\x00\x00\x00\x10\x00\x00\x00\x00\x00\x00\x00\x02\x00\x00\x00\x00\x00"
	if got := streamOf(frame{kind: frameZeros, off: 4096, len: 512}); string(got) != want || frameFailed != 9 {
		t.Errorf("%q", got)
	}
}

// TestUnreadableRangesAreBounded: the list stays short, and covers every range that was added.
func TestUnreadableRangesAreBounded(t *testing.T) {
	var list []block.Extent
	for i := range int64(100) {
		list = withRange(list, block.Extent{Off: i * 37 % 100 * 8192, Len: 4096})
	}
	for off := int64(0); off < 100*8192; off += 8192 {
		if len(list) > catalog.MaxUnreadableRanges || !slices.ContainsFunc(list, func(r block.Extent) bool {
			return r.Off <= off && off+4096 <= r.Off+r.Len
		}) {
			t.Fatalf("%d is not in %v", off, list)
		}
	}
}
