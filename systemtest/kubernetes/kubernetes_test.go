package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/plugin/csi"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// TestKubernetes installs the driver, and does what its users do. Each step may use what the earlier ones have left.
func TestKubernetes(t *testing.T) {
	if !isInside() {
		runApart(t)
		return
	}

	settle(t)
	s := newSite(t)
	step := s.stepsOf(t)
	step("claim", s.firstClaim)
	step("ephemeral", s.ephemeral)
	step("refusals", s.refusals)
	step("second writer", s.secondWriter)
	step("expand", s.expand)
	step("near", s.nearPod)
	step("share", s.share)
	s.follow(t, "## Snapshots and clones")
	s.runPod(t, "kube-system", "app.kubernetes.io/name=snapshot-controller")
	s.runPod(t, "pmsapp", "app.kubernetes.io/component=snapshotter")
	step("snapshot", s.snapshot)
	step("foreign snapshot", s.foreignSnapshot)
	step("group", s.group)
	step("many", s.many)
	step("dead node", s.deadNode)
	step("delete", s.deleteAll)
	step("new token", func(t *testing.T) { s.follow(t, "### A new token") })
	step("talos", func(t *testing.T) { s.follow(t, "### Talos") })
	step("rights", s.nothingForbidden)
}

// volume is a claim that is bound.
type volume struct {
	claim, pv string
	id        string // its name in pmsApp
}

// addClaim makes a claim of 64 MiB for one node. Each of more replaces or adds a field of its specification.
func (s *site) addClaim(t *testing.T, name string, more ...string) {
	t.Helper()
	for _, usual := range []string{"storageClassName: pmsapp", "accessModes: [ReadWriteOnce]", size("64Mi")} {
		key, _, _ := strings.Cut(usual, ":")
		if !slices.ContainsFunc(more, func(m string) bool { return strings.HasPrefix(m, key) }) {
			more = append(more, usual)
		}
	}
	s.apply(t, "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: %s}, spec: {%s}}", name,
		strings.Join(more, ", "))
}

func size(s string) string { return "resources: {requests: {storage: " + s + "}}" }

// bound waits until a claim has its volume.
func (s *site) bound(t *testing.T, claim string) volume {
	t.Helper()
	s.is(t, "pvc/"+claim, ".status.phase", "Bound")
	pv := s.field(t, "pvc/"+claim, ".spec.volumeName")
	return volume{claim, pv, s.field(t, "pv/"+pv, ".spec.csi.volumeHandle")}
}

// claim makes a claim as addClaim does, and waits for its volume.
func (s *site) claim(t *testing.T, name string, more ...string) volume {
	t.Helper()
	s.addClaim(t, name, more...)
	return s.bound(t, name)
}

// stored returns what pmsApp says of a volume.
func (s *site) stored(t *testing.T, v volume) api.Volume {
	t.Helper()
	got, err := s.storage.Client().Volume(t.Context(), v.id)
	testsite.Must(t, err)
	return got
}

// firstClaim makes the claim of the quick start.
func (s *site) firstClaim(t *testing.T) {
	s.apply(t, "%s", example(t, "## Quick start", "PersistentVolumeClaim"))
	data := s.bound(t, "data")
	if v := s.stored(t, data); !strings.HasPrefix(v.Name, "k8s-pvc-") || v.Labels["guest"] != "default/data" ||
		v.Size != 10<<30 || len(v.Replicas) != 2 || v.LUN != nil {
		t.Errorf("the volume is %+v", v)
	}
	s.is(t, "pv/"+data.pv, ".spec.csi.fsType", "ext4")
	s.a.with(t, data, func(d disk) { d.write(t, "first") })
	s.b.with(t, data, func(d disk) { d.has(t, "first") })
	s.a.with(t, s.claim(t, "raw", "volumeMode: Block", "accessModes: [ReadWriteOncePod]", size("100M")),
		func(d disk) { d.write(t, "raw") })
}

// ephemeral: a volume of a pod's own ends with the pod.
func (s *site) ephemeral(t *testing.T) {
	s.apply(t, `{apiVersion: v1, kind: Pod, metadata: {name: brief}, spec: {nodeSelector: {kubernetes.io/hostname: a},
containers: [{name: it, image: none, volumeMounts: [{name: it, mountPath: /it}]}], volumes: [{name: it, ephemeral:
{volumeClaimTemplate: {spec: {storageClassName: pmsapp, accessModes: [ReadWriteOnce], %s}}}}]}}`, size("64Mi"))
	v := s.bound(t, "brief-it")
	s.a.attached(t, v)
	s.endPod(t, "brief")
	s.gone(t, "pv/"+v.pv)
}

// refusals: the events of a claim say why it gets no volume.
func (s *site) refusals(t *testing.T) {
	s.apply(t, `{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: typo}, provisioner: %s,
parameters: {replica: "3"}}`, csi.Name)
	s.addClaim(t, "typo", "storageClassName: typo")
	s.addClaim(t, "huge", size("65Ti"))
	s.addClaim(t, "raw-for-all", "volumeMode: Block", "accessModes: [ReadWriteMany]")
	s.waitForEvent(t, "typo", `there is no parameter "replica"`)
	s.waitForEvent(t, "huge", "bytes are too many")
	s.waitForEvent(t, "raw-for-all", "one node at a time only")
	s.kubectl(t, "delete", "pvc", "typo", "huge", "raw-for-all")
}

// secondWriter: Kubernetes gives a volume to one node only. If somebody goes around that, the driver refuses.
func (s *site) secondWriter(t *testing.T) {
	v := s.claim(t, "wanted")
	s.a.addPod(t, "first", v.claim)
	d := s.a.login(t, v)
	s.b.addPod(t, "second", v.claim)
	s.waitForEvent(t, "second", "Multi-Attach error")
	s.apply(t, `{apiVersion: storage.k8s.io/v1, kind: VolumeAttachment, metadata: {name: by-hand},
spec: {attacher: %s, nodeName: %s, source: {persistentVolumeName: %s}}}`, csi.Name, s.near.Name, v.pv)
	if why := s.field(t, "volumeattachment/by-hand", ".status.attachError.message"); !strings.Contains(why,
		"is published to node a") {
		t.Errorf("a second node is told %q", why)
	}
	s.kubectl(t, "delete", "volumeattachment", "by-hand")
	d.write(t, "still mine")
	d.Close()
	s.endPod(t, "first")
	s.b.login(t, v).has(t, "still mine")
	s.endPod(t, "second")
}

// expand makes a volume larger while a pod uses it. TestPodsKeepData has kubelet's part.
func (s *site) expand(t *testing.T) {
	v := s.claim(t, "growing")
	s.a.with(t, v, func(d disk) {
		s.addClaim(t, v.claim, size("128Mi"))
		s.is(t, "pv/"+v.pv, ".spec.capacity.storage", "128Mi")
		s.is(t, "pvc/"+v.claim, ".status.allocatedResourceStatuses.storage", "NodeResizePending")
		d.write(t, "grown")
	})
	if got := s.stored(t, v).Size; got != 128<<20 {
		t.Errorf("the volume has %d bytes", got)
	}
}

// nearPod: the node of the first pod gets a replica, and pods can run on other nodes all the same.
func (s *site) nearPod(t *testing.T) {
	s.apply(t, `{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: single}, provisioner: %s,
parameters: {replicas: "1"}, volumeBindingMode: WaitForFirstConsumer}`, csi.Name)
	for i, class := range []string{"pmsapp-near", "single", "single"} { // chance does not choose one node each time
		name := fmt.Sprint("near-", i)
		s.addClaim(t, name, "storageClassName: "+class)
		s.near.addPod(t, name, name)
		v := s.bound(t, name)
		if all := s.stored(t, v).Replicas; !slices.ContainsFunc(all,
			func(r api.Replica) bool { return r.Node == s.near.Name }) {
			t.Errorf("the pod is on %s, and the replicas are %+v", s.near.Name, all)
		}
		s.near.attached(t, v)
		s.endPod(t, name)
	}
	s.a.with(t, s.bound(t, "near-0"), func(d disk) { d.write(t, "from afar") })
	s.addClaim(t, "far", "storageClassName: pmsapp-near") // pmsApp has no node of this name
	s.b.addPod(t, "far", "far")
	s.b.attached(t, s.bound(t, "far"))
	s.endPod(t, "far")
}

// share: a claim for several nodes is a share that exactly the nodes with its pods may mount.
func (s *site) share(t *testing.T) {
	const all = "accessModes: [ReadWriteMany]"
	v := s.claim(t, "files", all)
	admits := func(want ...string) {
		t.Helper()
		share, err := s.storage.Client().Share(t.Context(), v.id)
		testsite.Must(t, err)
		var got []string
		for _, r := range share.Rules {
			got = append(got, strings.TrimSuffix(r.Client, "/32"))
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Errorf("%q may mount the share instead of %q", got, want)
		}
	}
	for _, n := range []node{s.a, s.b} {
		n.addPod(t, "files-"+n.Name, v.claim)
		if at := n.attached(t, v); at["export"] != s.virtual+":/"+v.id {
			t.Errorf("node %s is told %v", n.Name, at)
		}
	}
	admits(s.a.Address, s.b.Address)
	s.addClaim(t, v.claim, all, size("128Mi"))
	s.is(t, "pvc/"+v.claim, ".status.capacity.storage", "128Mi")
	s.endPod(t, "files-a")
	s.gone(t, "volumeattachment/"+s.a.attachment(v))
	admits(s.b.Address)
	s.endPod(t, "files-b")
}

// many makes a hundred claims at once, and pmsApp's leader dies meanwhile. Each one gets exactly one volume.
func (s *site) many(t *testing.T) {
	const claims = 100
	var text strings.Builder
	for i := range claims {
		fmt.Fprintf(&text, `---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: many-%d, labels: {many: "yes"}},
spec: {storageClassName: pmsapp, accessModes: [ReadWriteOnce], %s}}
`, i, size("16Mi"))
	}
	made := func(ctx context.Context) (int, error) {
		all, err := s.storage.Client().Volumes(ctx, api.Page{})
		return len(slices.DeleteFunc(all,
			func(v api.Volume) bool { return !strings.HasPrefix(v.Labels["guest"], "default/many-") })), err
	}
	began, applied := time.Now(), make(chan error, 1)
	go func() {
		_, err := try(t.Context(), text.String(), "create", "-f", "-")
		applied <- err
	}()
	testsite.Must(t, local.Wait(t.Context(), "the first volumes", waitLimit, func(ctx context.Context) (bool, error) {
		n, err := made(ctx)
		return n >= 5, err
	}))
	before, _ := made(t.Context()) // only for the log
	back := s.killLeader(t)
	testsite.Must(t, <-applied)
	s.await(t, "all claims bound", func(out string) bool { return strings.Count(out, "Bound") == claims }, "get", "pvc",
		"-l", "many", "-o", "jsonpath={.items[*].status.phase}")
	t.Logf("%d claims are bound after %v; the leader was to die after %d", claims,
		time.Since(began).Round(time.Second), before)
	if n, err := made(t.Context()); n != claims {
		t.Errorf("there are %d volumes: %v", n, err)
	}
	back()
}

// killLeader kills pmsApp's leader when all replicas are in sync. back starts it again.
func (s *site) killLeader(t *testing.T) (back func()) {
	t.Helper()
	status, err := s.storage.WaitStatus(t.Context(), "replicas in sync", waitLimit, func(st api.Status) bool {
		return st.Leader != "" && testsite.AllInSync(st)
	})
	testsite.Must(t, err)
	i := s.storage.Index(status.Leader)
	testsite.Must(t, s.storage.Kill(i))
	return func() { testsite.Must(t, s.storage.Start(i)) }
}

// deadNode: Kubernetes is told that a node is off, but it still runs, and pmsApp's leader dies at that moment. Another
// node gets the volume with all that was written, and the first one cannot log in any more.
func (s *site) deadNode(t *testing.T) {
	v := s.claim(t, "moving")
	s.a.addPod(t, "before", v.claim)
	d, at := s.a.login(t, v), s.a.attached(t, v)
	s.a.uses(t, v)
	d.write(t, "before")
	s.a.ready(t, "Unknown")
	s.b.addPod(t, "after", v.claim)
	s.waitForEvent(t, "after", "Multi-Attach error")
	back := s.killLeader(t)
	began := time.Now()
	s.follow(t, "## When a node dies")
	next := s.b.login(t, v)
	t.Log("the volume has moved after", time.Since(began).Round(time.Second))
	_, err := initiator.Dial(t.Context(), initiator.Config{Portal: at["portal"], Initiator: s.a.Initiator,
		Target: at["target"], Own: iscsi.Credentials{Name: at["ticket"], Secret: []byte(at["ticket"])}})
	if e := (*initiator.RefusedError)(nil); !errors.As(err, &e) || e.Status != iscsi.LoginForbidden {
		t.Errorf("the login of the first node: %v", err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if d.WriteAt(ctx, block("too late"), 0) == nil {
		t.Error("the first node can still write")
	}
	next.has(t, "before")
	back()
	s.endPod(t, "after")
}

// deleteAll: nothing is left in either cluster when all claims were deleted.
func (s *site) deleteAll(t *testing.T) {
	s.kubectl(t, "delete", "pvc", "--all", "--wait=false")
	s.gone(t, "pvc,pv,volumeattachments,volumesnapshotcontents,volumegroupsnapshotcontents")
	if left, err := s.storage.Client().Volumes(t.Context(), api.Page{}); err != nil || len(left) > 0 {
		t.Errorf("%d volumes are left: %v", len(left), err)
	}
}
