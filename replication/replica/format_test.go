package replica

import (
	"encoding/hex"
	"errors"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/record/recordtest"
)

func testSpec() peer.Spec {
	return peer.Spec{Volume: ids.Volume{1}, Lineage: ids.Lineage{2}, Pool: ids.Pool{3}, Size: 0x1234 << 20,
		Region: 1 << 20}
}

func testWrites() catalog.WriteCount { return catalog.WriteCount{Node: ids.Node{9}, Count: 6} }

func TestSuperblockKeepsTheLogicalBlockSize(t *testing.T) {
	for _, source := range []peer.CloneSource{{}, {Volume: ids.Volume{7}, Point: ids.ID{8}, Size: 512}} {
		want := testSpec()
		want.Logical, want.Source = 4096, source

		if got, err := decodeSpec(encodeSpec(want)); err != nil || got != want {
			t.Errorf("expected %+v, got %+v and %v", want, got, err)
		}
	}
}

// TestFormats compares docs/dev/FORMATS.md with the code, byte by byte. The bytes are written out here by hand.
func TestFormats(t *testing.T) {
	recordtest.Compare(t, "pool", poolSuper{ids.Cluster{1}, ids.Pool{2}}.encode(), 4096,
		map[int]string{0: "504d53504f4f4c0a00000001",
			16: recordtest.ID(1), 32: recordtest.ID(2)})
	recordtest.Compare(t, "replica", encodeSpec(testSpec()), 4096,
		map[int]string{0: "504d535245504c0a00000001", 16: recordtest.ID(1), 32: recordtest.ID(2),
			48: recordtest.ID(3),
			64: "0000000123400000", 72: "0000000000100000"})
	clone := testSpec()
	clone.Source = peer.CloneSource{Volume: ids.Volume{4}, Point: ids.ID{5}, Size: 0x123 << 20}
	recordtest.Compare(t, "replica of a clone", encodeSpec(clone), 4096,
		map[int]string{0: "504d535245504c0a00000002", 16: recordtest.ID(1),
			32: recordtest.ID(2), 48: recordtest.ID(3), 64: "0000000123400000", 72: "0000000000100000",
			80: recordtest.ID(4), 96: recordtest.ID(5),
			112: "0000000012300000"})
	recordtest.Compare(t, "epochs", encodeEpochs(5, []peer.EpochRange{{Lo: 1, Hi: 3}, {Lo: 7, Hi: 8}}, testWrites()),
		4096,
		map[int]string{0: "504d5345504f430a00000001",
			16: "0000000000000005", 24: "00000002", 28: "00000000000000010000000000000003",
			44: "00000000000000070000000000000008", 3072: recordtest.ID(9), 3088: "0000000000000006"})
	recordtest.Compare(t, "node", nodeRecord{5, 8, []ids.Pool{{4}}, testWrites()}.encode(), 4096,
		map[int]string{0: "504d534e4f44450a00000001",
			16: "0000000000000005", 24: "0000000000000008", 32: "00000001", 36: recordtest.ID(4),
			3072: recordtest.ID(9),
			3088: "0000000000000006"})
	b := make([]byte, blockSize)
	words := [blockWords]uint64{0: 8, 58: 9, 59: 10, 471: 11}
	encodeAllocationBlock(b, 4, 3, 2, &words)
	want := map[int]string{36: "0000000000000008", 500: "0000000000000009", 548: "000000000000000a",
		4084: "000000000000000b"}
	for s := range 8 {
		want[512*s] = "504d534f574e500a00000001" + "00000004" + "000000" + hex.EncodeToString([]byte{byte(s)}) +
			"0000000000000003" + "0000000000000002"
	}
	recordtest.Compare(t, "own", b, 512, want)
}

func FuzzPoolSuper(f *testing.F) {
	recordtest.Fuzz(f, magicPool, func(b []byte) ([]byte, error) {
		p, err := decodePool(b)
		return p.encode(), err
	}, poolSuper{ids.Cluster{1}, ids.Pool{2}}.encode())
}

func FuzzReplicaSuper(f *testing.F) {
	recordtest.Fuzz(f, magicSuper, func(b []byte) ([]byte, error) {
		s, err := decodeSpec(b)
		if err == nil && checkSpec(s) != nil {
			return nil, checkSpec(s)
		}
		return encodeSpec(s), err
	}, encodeSpec(testSpec()))
}

func FuzzEpochs(f *testing.F) {
	recordtest.Fuzz(f, magicEpoch, func(b []byte) ([]byte, error) {
		n, rs, w, err := decodeEpochs(b)
		if len(rs) > peer.MaxAccepted {
			return nil, errors.New("too many")
		}
		return encodeEpochs(n, rs, w), err
	}, encodeEpochs(3, []peer.EpochRange{{Lo: 1, Hi: 4}, {Lo: 6, Hi: 9}}, testWrites()),
		encodeEpochs(1, nil, catalog.WriteCount{}))
}

func FuzzNodeRecord(f *testing.F) {
	recordtest.Fuzz(f, magicNode, func(b []byte) ([]byte, error) {
		r, err := decodeNode(b)
		return r.encode(), err
	}, nodeRecord{3, 7, []ids.Pool{{1}, {2}}, testWrites()}.encode(), nodeRecord{count: 1}.encode())
}
