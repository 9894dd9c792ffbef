package nfs_test

import (
	"net/netip"
	"testing"

	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
)

func TestCallsAreCountedByClientAndFile(t *testing.T) {
	d, ctx := open(t), t.Context()
	busy := d.file("busy", 0o644, "12345")
	d.file("calm", 0o644, "1")

	_, err := d.c.Read(ctx, busy, 0, 100)
	want(t, "read", err, nil)

	d.rule(func(r *nfs.Rule) { r.Clients = netip.MustParsePrefix("192.0.2.0/24") })
	_, err = d.c.Read(ctx, busy, 0, 100)
	want(t, "a read that no rule admits", err, nfs3.ErrAccess)

	got := d.srv.Busiest(d.export.ID, 10)
	ofClient := nfs.Load{Reads: 1, ReadBytes: 5, Writes: 2, WrittenBytes: 6, Others: 2}
	if len(got.Clients) != 1 || !got.Clients[0].Of.IsLoopback() || got.Clients[0].Load != ofClient {
		t.Errorf("expected one client with %+v, but got %+v", ofClient, got.Clients)
	}

	ofFile := nfs.Load{Reads: 1, ReadBytes: 5, Writes: 1, WrittenBytes: 5}
	if len(got.Files) != 2 || got.Files[0].Load != ofFile {
		t.Errorf("expected two files, the first with %+v, but got %+v", ofFile, got.Files)
	}
}

// BenchmarkSmallReads has the cheapest calls that move data, so it shows the server's own cost most clearly.
func BenchmarkSmallReads(b *testing.B) {
	d := open(b)
	file := d.file("image", 0o644, string(make([]byte, 4096)))

	b.SetParallelism(8)
	b.ResetTimer()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			if _, err := d.c.Read(b.Context(), file, 0, 4096); err != nil {
				b.Error(err)
				return
			}
		}
	})
}
