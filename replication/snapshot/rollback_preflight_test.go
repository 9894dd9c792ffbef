package snapshot

import (
	"bytes"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/block/blocktest"
)

// badBlock lies in a range that the nodes call different.
const badBlock = 40

func TestPreflightNamesTheMemberThatCannotRead(t *testing.T) {
	c, d, _ := open(t)
	if err := d.VerifyOnMembers(t.Context()); err != nil {
		t.Fatal(err)
	}

	members := d.cfg.Members()
	last := members[len(members)-1]
	c.nodes[last].bad = []int64{badBlock}

	var member *MemberError
	if err := d.VerifyOnMembers(t.Context()); !errors.As(err, &member) || member.Node != last ||
		!errors.Is(err, ErrLost) {
		t.Errorf("expected that node %s cannot read the snapshot, got %v", last, err)
	}
}

func TestAcceptedLossSkipsOnlyUnreadableBlocks(t *testing.T) {
	c, d, data := open(t)
	for i := range c.order {
		c.node(i).bad = []int64{badBlock}
	}

	live := blocktest.NewMemory(size, 512)
	newer := bytes.Repeat([]byte{7}, 2*blockSize)
	copy(data[badBlock*blockSize:], newer[:blockSize])

	err := block.Do(live, &block.Request{Op: block.Write, Len: size, Data: data},
		&block.Request{Op: block.Write, Off: badBlock * blockSize, Len: int64(len(newer)), Data: newer})
	if err != nil {
		t.Fatal(err)
	}

	if err := d.RollbackInPlace(t.Context(), live, d.cfg.Point, RollbackOptions{}); !errors.Is(err, ErrLost) {
		t.Errorf("expected ErrLost unless the loss is accepted, got %v", err)
	}

	var lost atomic.Int64
	o := RollbackOptions{Lost: func(x block.Extent) { lost.Add(x.Len) }}

	if err := d.RollbackInPlace(t.Context(), live, d.cfg.Point, o); err != nil || lost.Load() != blockSize {
		t.Errorf("expected that one block is reported as lost, got %d bytes and %v", lost.Load(), err)
	}

	if !bytes.Equal(live.Bytes(0, size), data) {
		t.Error("expected the snapshot's content, with the newer bytes in the lost block, but the volume differs")
	}
}
