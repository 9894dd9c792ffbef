package storage

import (
	"context"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/mirror"
)

// idleMirror notes the scrubs that it is asked for, and never reads anything.
type idleMirror struct {
	controller.Mirror
	asked  []mirror.ScrubRequest
	status mirror.Status
}

func (m *idleMirror) Status() mirror.Status { return m.status }
func (m *idleMirror) StopScrub()            { m.status.Scrub = nil }
func (m *idleMirror) StartScrub(o mirror.ScrubRequest) error {
	m.asked, m.status.Scrub = append(m.asked, o), &mirror.ScrubStatus{}
	return nil
}

// servingNode is a Node and an Admin that serves one volume.
type servingNode struct {
	Node
	Admin
	v catalog.Volume
	m *idleMirror
}

func (n servingNode) Served(context.Context, string) (catalog.Volume, error) { return n.v, nil }
func (n servingNode) Mirrors() map[ids.Volume]controller.Mirror {
	return map[ids.Volume]controller.Mirror{n.v.ID: n.m}
}

// leadWith lets the i-th node lead, with a new mirror of v, and lets it look at the scrubs once.
func (s *site) leadWith(t *testing.T, i int, v catalog.Volume) *idleMirror {
	s.Elect(s.Nodes[i])
	m, cfg := &idleMirror{status: mirror.Status{Opened: true}}, &s.on[i].cfg
	n := servingNode{Node: s.on[i].disks, v: v, m: m}
	cfg.Node, cfg.Admin = n, n
	s.on[i].superviseScrubs(t.Context(), newScrubSchedule(time.Now()))
	return m
}

// TestRequestedScrubResumes: the next leader resumes an admin's scrub at its cursor and with its rate, and callers see
// it as running all the time. A scrub that an admin has stopped is not resumed.
func TestRequestedScrubResumes(t *testing.T) {
	s := newSite(t)
	v := s.Volume("vm1", gib, s.Nodes...)
	s.leadWith(t, 0, v)
	begun, err := s.on[0].Scrub(t.Context(), "first", "vm1", api.NewScrub{Rate: 8})
	if err != nil {
		t.Fatal(err)
	}
	s.Do(catalog.AdvanceCursors{Epoch: s.State().Epoch, Volume: v.ID, Scrub: &catalog.ScrubCursor{
		Report: catalog.ScrubReport{Began: begun.Began, Request: "first"}, Marks: []catalog.ScrubMark{{Offset: 4096}}}})
	if got := ShowScrub(s.State().Volumes[v.ID], mirror.Status{Opened: true}); !got.Running || got.Done != 4096 {
		t.Errorf("before it resumes: %+v", got)
	}
	m := s.leadWith(t, 1, v)
	if len(m.asked) != 1 || m.asked[0].Rate != 8<<20 || m.asked[0].Resume.Done() != 4096 {
		t.Fatalf("the next leader has asked for %+v", m.asked)
	}
	if _, err := s.on[1].Scrub(t.Context(), "second", "vm1", api.NewScrub{Stop: true}); err != nil ||
		m.status.Scrub != nil {
		t.Fatal("it was not stopped:", err)
	}
	if m = s.leadWith(t, 0, v); len(m.asked) > 0 || ShowScrub(s.State().Volumes[v.ID], m.status) != nil {
		t.Errorf("a stopped scrub was resumed: %+v", m.asked)
	}
}
