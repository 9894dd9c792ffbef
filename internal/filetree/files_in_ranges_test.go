package filetree

import (
	"reflect"
	"testing"

	"github.com/pmsapp/pmsapp/internal/block"
)

func TestFilesInNamesTheFilesAndTheirOwnOffsets(t *testing.T) {
	m := newMachine(t, 64*Block)
	dir := m.do(Op{Kind: Create, Dir: Root, Name: "images", Type: Directory}).Ino
	disk := m.do(Op{Kind: Create, Dir: dir, Name: "disk", Type: Regular}).Ino

	m.do(Op{Kind: Ahead, Spans: []Span{{Len: 60 * Block}}})
	m.do(Op{Kind: Write, Ino: disk, Size: 104 * Block, Spans: []Span{{100 * Block, 10 * Block, 4 * Block}}})
	m.do(Op{Kind: Write, Ino: m.file("note"), Size: 10, Spans: []Span{{0, 14 * Block, Block}}})
	m.do(Op{Kind: Write, Ino: m.file("intact"), Size: Block, Spans: []Span{{0, 15 * Block, Block}}})
	m.do(Op{Kind: Write, Ino: m.file("gone"), Size: Block, Spans: []Span{{0, 20 * Block, Block}}})
	m.do(Op{Kind: Remove, Dir: Root, Name: "gone"})

	ranges := []block.Extent{{Off: 12 * Block, Len: 3 * Block}, {Off: 20 * Block, Len: 9 * Block}}
	want := []FileRanges{
		{"/images/disk", []block.Extent{{Off: 102 * Block, Len: 2 * Block}}},
		{"/note", []block.Extent{{Off: 0, Len: 10}}},
	}

	if got, more := m.FilesIn(ranges, 10); !reflect.DeepEqual(got, want) || more != 0 {
		t.Errorf("got %v and %d more, want %v", got, more, want)
	}
	if got, more := m.FilesIn(ranges, 1); len(got) != 1 || more != 1 {
		t.Errorf("with a limit of one: got %v and %d more, want one of each", got, more)
	}
}
