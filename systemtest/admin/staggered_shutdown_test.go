package admin

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// TestIdleVolumesSurviveStaggeredShutdown stops node1, and later the others. Only node1 and the witness start again.
func TestIdleVolumesSurviveStaggeredShutdown(t *testing.T) {
	for _, leader := range []string{"node1", "node2"} {
		for _, isKilled := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s leads, killed %v", leader, isKilled), func(t *testing.T) {
				shutDownInTurn(siteWithWitnessAndNFS(t), leader, isKilled)
			})
		}
	}
}

func siteWithWitnessAndNFS(t *testing.T) site {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts daemons")
	}

	return site{testsite.New(t, testsite.Options{Nodes: 3, Witness: true, NFS: true})}
}

func shutDownInTurn(s site, leader string, isKilled bool) {
	stop := func(i int) error { return s.Terminate(i, local.Timeout) }
	if isKilled {
		stop = s.Kill
	}

	old, written := content(1<<20), bytes.Repeat([]byte{7}, 4096)
	idle := []string{"idle", "delegated", "logged-in"}
	for _, name := range append(idle, "used") {
		s.newLUN(name, 8<<20)
		s.write(name, 0, old)
	}

	s.admin("share create files --size 64M --nodes node1,node2 --over-subscribe")
	s.admin("share export files --insecure --client 127.0.0.0/8 --squash none")
	share := s.mount("/files")
	file, err := share.Create(s.Ctx, nfs3.CreateArgs{Where: nfs3.DirOp{Dir: share.root, Name: "disk"}})
	s.Must(err)
	_, err = share.Write(s.Ctx, file.File, 0, written, nfs3.FileSync)
	s.Must(err)

	s.admin("schedule create often --volumes idle --every 24h --keep-last 1")
	s.insist(0, "leader transfer "+leader, "")
	s.serveElsewhere("delegated")
	for _, name := range append(idle, "used", "files") {
		s.settled(name)
	}
	host := login(s.Site, "logged-in")

	// The survivor answers path checks, makes a snapshot, and acknowledges a write to one volume.
	s.Must(stop(0))
	for _, name := range append(idle, "files") {
		s.awaitServedBy(name, "node2")
	}

	_, err = host.Command(s.Ctx, make([]byte, 6), nil, nil) // TEST UNIT READY
	s.Must(err)
	_, err = s.mount("/files").Getattr(s.Ctx, file.File)
	s.Must(err)
	s.insist(1, "schedule run often", "")
	s.write("used", 0, written)
	host.Close()

	s.onNodes(stop, 1, 2)
	s.onNodes(s.Start, 0, 2)
	s.awaitServedBy("files", "node1")
	for _, name := range idle {
		s.awaitServedBy(name, "node1")
		compare(s.Site, name, old)
	}

	got, err := s.mount("/files").Read(s.Ctx, file.File, 0, uint32(len(written)))
	if err != nil || !bytes.Equal(got.Data, written) {
		s.T.Errorf("expected the share's file from node1, got %d bytes and %v", len(got.Data), err)
	}

	s.awaitVolume("used", "to wait for node2", func(v api.Volume) bool {
		return !v.Served && strings.Contains(v.Reason, "waits for node node2")
	})

	// The former survivor is resynced like any other replica, and brings its snapshot.
	s.write("idle", 0, written)
	s.onNodes(s.Start, 1)
	for _, name := range append(idle, "used", "files") {
		s.settled(name)
	}

	s.insist(0, "leader transfer node2", "")
	compare(s.Site, "idle", written)
	compare(s.Site, "used", written)
	s.expectSnapshot(0, "idle", "often", old)

	events := s.admin("event list")
	if strings.Contains(events, "volume-stale") {
		s.T.Errorf("expected no report of lost writes, got:\n%s", events)
	}
}

// awaitServedBy waits until a volume is served, and has its only in-sync replica on a node.
func (s site) awaitServedBy(volume, node string) {
	s.T.Helper()
	s.awaitVolume(volume, "to be served from "+node+" alone", func(v api.Volume) bool {
		isAlone := true
		for _, r := range v.Replicas {
			isAlone = isAlone && (r.State == api.ReplicaInSync) == (r.Node == node)
		}

		return v.Served && isAlone
	})
}
