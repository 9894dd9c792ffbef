package standby

import (
	"bytes"
	"compress/flate"
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/site"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func streamOf(frames ...frame) []byte {
	b := []byte(streamMagic)
	for _, f := range frames {
		b = appendFrame(b, f)
	}
	return b
}

func dataFrame(off, n int64) frame { return frame{frameData, off, n, bytes.Repeat([]byte{1}, int(n))} }

func setSite(c *api.Cut, text string) {
	var b bytes.Buffer
	w, _ := flate.NewWriter(&b, flate.BestSpeed)
	io.WriteString(w, text)
	w.Close()
	c.Site, c.SiteDigest = b.Bytes(), catalog.SiteDigest(b.Bytes())
}

// TestFalsePrimary sends each kind of bad input. The status says what is wrong, the points stay, and the oldest can
// still be promoted. In each cut, the share is the first volume and diskA the second.
func TestFalsePrimary(t *testing.T) {
	type input struct {
		cut    func(*world, *api.Cut)
		stream []frame // in place of that of the share
		want   string
	}
	end := frame{kind: frameEnd, off: 1 << 20}
	for name, in := range map[string]input{
		"parts out of order": {stream: []frame{dataFrame(8192, 4096), dataFrame(0, 4096), end},
			want: "after one that ends"},
		"beyond the volume": {stream: []frame{dataFrame(1<<20, 4096), end}, want: "not in whole blocks"},
		"not aligned":       {stream: []frame{dataFrame(512, 4096), end}, want: "not in whole blocks"},
		"an early end":      {stream: []frame{{kind: frameEnd, off: 4096}}, want: "the end at 4096"},
		"a bomb": {stream: []frame{{frameCompressed, 0, 4096, encoder().EncodeAll(make([]byte, 8<<20), nil)}, end},
			want: "cannot be decompressed"},
		"a corrupt tree": {stream: []frame{{kind: frameZeros, len: 1 << 20}, end}, want: "file tree is corrupt"},
		"above 1 MiB": {cut: func(_ *world, c *api.Cut) { c.Volumes[0].Size = 4 << 20 },
			stream: []frame{dataFrame(0, 2<<20)}, want: "a part of 2097152 bytes"},
		"shrinking": {cut: func(_ *world, c *api.Cut) { c.Volumes[1].Size = 4096 },
			want: "has shrunk from 1048576 to 4096 bytes; if the primary was restored"},
		"another kind": {cut: func(_ *world, c *api.Cut) { c.Volumes[0].Share, c.Volumes[0].Files = false, nil },
			want: "kind"},
		"block size": {cut: func(_ *world, c *api.Cut) { c.Volumes[1].Logical = 4096 }, want: "block size"},
		"huge":       {cut: func(_ *world, c *api.Cut) { c.Volumes[1].Size = 1 << 62 }, want: "cannot have"},
		"a tree outside": {cut: func(_ *world, c *api.Cut) { c.Volumes[0].Files.Parts[0].Offset = 1 << 30 },
			want: "place of the file tree"},
		"an own volume": {cut: func(w *world, c *api.Cut) { c.Volumes[1].ID = w.home.volume("own").ID },
			want: "own volume"},
		"a bad name":  {cut: func(_ *world, c *api.Cut) { c.Volumes[1].Name = "\x1b[2J" }, want: "impossible name"},
		"an id twice": {cut: func(_ *world, c *api.Cut) { c.Volumes[1].ID = c.Volumes[2].ID }, want: "of its own"},
		"bad site.json": {cut: func(_ *world, c *api.Cut) { setSite(c, `{"format":1,"volumes":7}`) },
			want: "cannot be read"},
		"a huge site.json": {cut: func(_ *world, c *api.Cut) { setSite(c, strings.Repeat(" ", maxSiteText+1)) },
			want: "too large"},
		"a site.json of countless values": {cut: func(_ *world, c *api.Cut) {
			setSite(c, `{"format":1,"guests":[{"name":"\""}`+strings.Repeat(",{}", maxSiteValues)+"]}")
		}, want: "too large"},
		"no site.json": {cut: func(_ *world, c *api.Cut) { c.SiteDigest = "x" }, want: "no site.json"},
		"too many volumes": {cut: func(_ *world, c *api.Cut) { c.Volumes = slices.Repeat(c.Volumes, 2000) },
			want: "at most 4096"},
		"a newer format": {cut: func(_ *world, c *api.Cut) { c.Format++ }, want: "upgrade this site first"},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, w *world) {
				oldest := w.home.newest().Name
				w.addVolume(w.home, "own", 1<<20)
				if in.cut != nil {
					w.forgeCut = func(c *api.Cut) { in.cut(w, c) }
				}
				if in.stream != nil {
					w.forgeRequest = func(q *api.ChangesRequest) { q.End = min(q.End, 1<<20) }
					w.forgeStream = func(q api.ChangesRequest, b []byte) []byte {
						if q.Volume == w.office.volume(share).ID {
							return streamOf(in.stream...)
						}
						return b
					}
				}
				time.Sleep(interval)
				w.tick()
				s := w.home.show()
				if trouble := troubleOf(s); !strings.Contains(trouble, in.want) || strings.Contains(trouble, "\x1b") ||
					!s.WholePoint.Equal(s.Points[0].Time) {
					t.Errorf("%q in %+v", trouble, s)
				}
				w.promote(w.home, api.PromoteSite{Force: true, Point: oldest})
			})
		})
	}
}

// TestOwnGroupsStay: the primary's site.json adds no member to a group by which hosts reach this site's own volumes.
func TestOwnGroupsStay(t *testing.T) {
	of := func(group string) catalog.SourceAddresses { return catalog.SourceAddresses{Groups: []string{group}} }
	st := &catalog.State{AddressGroups: map[string][]catalog.GroupMember{"filled": {{Name: "a"}}},
		Hosts:     map[string]catalog.Host{"h": {From: of("of-host")}},
		Exports:   map[ids.Volume]catalog.Export{{1}: {From: of("of-export")}},
		Snapshots: map[ids.Volume][]catalog.Snapshot{{1}: {{Export: &catalog.SnapshotExport{From: of("of-snapshot")}}}}}
	st.Volumes = map[ids.Volume]catalog.Volume{{1}: {ID: ids.Volume{1}}}
	st.Pairing.Sites = map[string]catalog.SecretBytes{}

	s := site.Of(catalog.Empty())
	for _, name := range []string{"filled", "of-host", "of-export", "of-snapshot", "new"} {
		s.Groups = append(s.Groups, api.AddressGroup{Name: name,
			Members: []api.GroupMember{{Name: "intruder", Addresses: []string{"192.0.2.1"}}}})
	}
	st.Pairing.Sites[""] = compressJSON(s)

	c, err := new(Manager).compareSites(st, catalog.RecoveryPoint{}, catalog.Promotion{WidenAccess: true}, isStandby)
	groups := c.access.result().Groups
	if err != nil || len(groups) != 2 || len(groups["filled"]) != 1 || len(groups["new"]) != 1 {
		t.Errorf("the promotion leads to %+v with the error %v, want only the new group to be added", groups, err)
	}
}

// TestNoiseUntilRunsStop: the primary cannot fill the pool, nor displace the past by that.
func TestNoiseUntilRunsStop(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		const reserve = poolSize / 100 * reservePercent
		oldest := w.home.newest().Name
		w.home.free = reserve + 3<<20
		for range 8 {
			w.noise(w.office, w.office.volume(diskA).ID, 0, guestChunks)
			w.nextRun()
		}
		if s := w.home.show(); w.home.free < reserve || !strings.Contains(s.Trouble, "15 %") ||
			!strings.Contains(w.office.show().Trouble, "15 %") {
			t.Errorf("%d bytes above the reserve: %+v", w.home.free-reserve, s)
		}
		w.promote(w.home, api.PromoteSite{Force: true, Point: oldest})
	})
}

// TestFalseStandby tries to exceed invariant 7 with the standby's token.
func TestFalseStandby(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		office, disk := w.office, w.office.volume(diskA).ID
		line := simLine{w.home.leader, office, string(w.home.st.Pairing.Primary.Peer.Token)}
		var keep []ids.ID
		cuts := map[ids.ID]bool{}
		for range 500 { // It asks every 10 s, and wants to keep all snapshots.
			cut, err := line.Cut(w.ctx, api.CutRequest{Keep: keep})
			if err != nil {
				t.Fatal(err)
			}
			if !cuts[cut.ID] {
				cuts[cut.ID], keep = true, append(keep, cut.Volumes[1].Snapshot)
			}
			time.Sleep(10 * time.Second)
		}
		if len(cuts) > 7 {
			t.Errorf("%d cuts in 5000 s", len(cuts))
		}
		for _, x := range office.st.Snapshots[disk] {
			if x.Until != catalog.CutLifetime {
				t.Errorf("%s expires after %d s", x.Name, x.Until)
			}
		}

		if err := office.leader.Snapshot(w.ctx, []ids.Volume{disk}, catalog.TakeSnapshot{Group: ids.New(),
			Name: "private",
			By:   catalog.ByPerson}); err != nil {
			t.Fatal(err)
		}
		private, _ := office.st.SnapshotOf(disk, "private")
		read := func(q api.ChangesRequest) error {
			stream, err := line.Changes(w.ctx, q)
			if err == nil {
				_, err = (&frameReader{r: stream, at: q.Offset, end: q.End, logical: 512}).next()
			}
			return err
		}
		own := api.ChangesRequest{Volume: disk, Snapshot: keep[len(keep)-1], End: 1 << 20}
		for i, c := range []struct {
			change func(*api.ChangesRequest)
			want   error
		}{
			{func(*api.ChangesRequest) {}, nil},
			{func(q *api.ChangesRequest) { q.Snapshot = private.ID }, errGone},
			{func(q *api.ChangesRequest) { q.Base = private.ID }, errNoBase},
			{func(q *api.ChangesRequest) { q.End = 2 << 20 }, api.ErrInvalid},
			{func(q *api.ChangesRequest) { q.Offset = -pieceSize }, api.ErrInvalid},
			{func(q *api.ChangesRequest) { q.Hashes = make([]byte, 7) }, api.ErrInvalid},
			{func(q *api.ChangesRequest) { q.Again = []api.Range{{Offset: 512, Length: 1 << 62}} }, api.ErrInvalid},
			{func(*api.ChangesRequest) {
				office.do(catalog.SetLabels{Volume: disk, Labels: map[string]string{"backup": "none"}})
			}, errGone},
		} {
			q := own
			if c.change(&q); !errors.Is(read(q), c.want) {
				t.Errorf("request %d: %v", i, read(q))
			}
		}

		answer, err := line.Report(w.ctx, api.SiteReport{Kind: api.ReportSwitch, Cut: office.st.Pairing.Invitation.Cut,
			Addresses: []string{"home:7443"}, Token: line.token})
		if _, failed := line.Report(w.ctx, api.SiteReport{Kind: api.ReportPromoted}); err != nil || failed != nil ||
			answer.Refused == "" || office.st.IsSuspended(office.volume(diskB).ID) {
			t.Errorf("a report has stopped the primary: %+v, %v, %v", answer, err, failed)
		}
		before := office.commands
		for i := range 1000 {
			_, _ = line.Report(w.ctx, api.SiteReport{Kind: api.ReportState, Trouble: strings.Repeat("x", i%2)})
		}
		if n := office.commands - before; n > 30 {
			t.Errorf("its reports have caused %d commands", n)
		}

		ctx := context.WithValue(w.ctx, callerKey{}, api.Caller{Digest: digestOf(line.token)})
		for range maxStreams {
			office.leader.m.streams <- struct{}{}
		}
		if err := office.leader.m.SendChanges(ctx, own, io.Discard); !errors.Is(err, api.ErrWait) {
			t.Errorf("one stream too many: %v", err)
		}
		w.insist("remove", func(request string) error { return office.leader.m.RemoveStandby(w.ctx, request) })
		if _, err := line.Cut(w.ctx, api.CutRequest{}); !errors.Is(err, api.ErrToken) || len(office.st.Snapshots) != 1 {
			t.Errorf("after the end of the pair: %v, and %d volumes with snapshots", err, len(office.st.Snapshots))
		}
	})
}
