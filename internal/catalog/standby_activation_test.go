package catalog

import (
	"bytes"
	"compress/flate"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// TestMakeShareLimit: a staged tree may use the reserve for extents, but not more than a Raft snapshot can hold.
func TestMakeShareLimit(t *testing.T) {
	var batch filetree.Batch
	for i := range 3000 {
		batch.Ops = append(batch.Ops, filetree.Op{Kind: filetree.Create, Dir: filetree.Root, Type: filetree.Regular,
			Name: fmt.Sprint(strings.Repeat("x", 240), i)})
	}
	tree, _ := filetree.New(1<<20, 1, 1).Apply(batch, filetree.MaxMeta)
	var saved, staged bytes.Buffer
	w, _ := flate.NewWriter(&staged, flate.BestSpeed)
	if err := tree.Save(&saved); err != nil {
		t.Fatal(err)
	}
	if _, err := w.Write(saved.Bytes()); errors.Join(err, w.Close()) != nil {
		t.Fatal("the tree cannot be compressed")
	}
	most := filetree.MaxMeta / tree.Meta()
	for others, want := range map[int64]error{most - 1: nil, most: ErrLimit} {
		s, v := Empty(), Volume{ID: ids.Volume{1}, Size: 1 << 20, LastServed: 1, Standby: &StandbyVolume{Share: true}}
		s.Volumes[v.ID], s.Trees, s.Epoch = v, map[ids.Volume]*filetree.Tree{}, 1
		for i := range others {
			s.Trees[ids.Volume{2, byte(i), byte(i >> 8)}] = tree
		}
		s.Pairing.Promotion = &Promotion{Stage: PromotionRollingBack}
		s.Pairing.Tree = &StagedTree{Parts: [][]byte{staged.Bytes()}}
		_, err := MakeShare{Epoch: 1, Volume: v.ID, Size: int64(saved.Len())}.apply(s, Command{})
		if !errors.Is(err, want) {
			t.Errorf("beside %d trees of %d bytes: got %v, want %v", others, tree.Meta(), err, want)
		}
	}
}
