package advice

import (
	"os"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

func clusterStories() []story {
	return []story{
		{"settings and replicas", newSiteWithWitness, []step{
			{kind: "resync-held", advises: "pmsapp resync resume", raise: after("pmsapp resync pause")},
			{kind: "resync-held", advises: "pmsapp resync limit", raise: after("pmsapp resync limit 50")},
			{kind: "replica-missing", advises: "pmsapp volume replica add", raise: after(createSingle("a"))},
			{kind: "replica-missing", advises: "pmsapp volume replica raise",
				raise: after(createSingle("b"), createSingle("c"))},
			{kind: "maintenance", advises: "pmsapp node maintenance", raise: restartInMaintenance},
			{kind: "shares-address", advises: "pmsapp share enable", raise: exportWithoutNFS},
			{kind: "volume-server", advises: "pmsapp volume set", raise: chooseServerWithoutReplica},
		}},
		{"a share squashes to root", newSiteOfOneNode, []step{
			{kind: "share-squash", advises: "pmsapp share export files --client 192.0.2.0/24 --anon-uid 65534",
				raise: after("pmsapp share create files --size 16M --replicas 1",
					"pmsapp share export files --client 192.0.2.0/24 --read-only --squash all --anon-uid 0")},
			{kind: "share-squash", advises: "pmsapp warning acknowledge", isRemedy: true,
				raise: after("pmsapp share export files --client 192.0.2.7 --anon-uid 0")},
			// The confirmation does not cover a further rule.
			{kind: "share-squash", advises: "pmsapp warning acknowledge", isRemedy: true,
				raise: after("pmsapp share export files --client 192.0.2.8 --squash all --anon-gid 0")},
		}},
		{"an export ignores the rules of a host", newSiteOfOneNode, []step{
			{kind: "host-rules", advises: "pmsapp lun map a esx1", isRemedy: true,
				raise: after(createSingle("a"), "pmsapp lun export a --initiator iqn.2026-11.example:esx1",
					"pmsapp host add esx1 --iqn iqn.2026-11.example:esx1 --address 192.0.2.1")},
		}},
		{"a mapped LUN goes back", newSiteOfOneNode, []step{
			{kind: "lun-barred", advises: "pmsapp warning acknowledge", isRemedy: true,
				raise: after(createSingle("a"), "pmsapp host add esx1 --iqn iqn.2026-11.example:esx1",
					"pmsapp lun map a esx1", "pmsapp snapshot create a --name monday",
					"pmsapp snapshot rollback a monday --yes")},
		}},
		{"pools", newSiteWithWitness, []step{
			{kind: "volume-class", advises: "pmsapp pool add", raise: loseClass},
			{kind: "draining", advises: "pmsapp pool remove", raise: evacuateFirstPool},
			{kind: "volume-class", advises: "pmsapp volume set", isRemedy: true, raise: func(s *site) placeholders {
				return after("pmsapp pool set node1 " + s.Nodes[0].Config.Pools[0] + " --class slow")(s)
			}},
			{kind: "pool-failed", advises: "pmsapp pool replace", raise: loseDisk},
			{kind: "superseded", advises: "pmsapp node rejoin node2", raise: forceQuorum},
		}},
		{"a node comes and goes", newSiteOfOneNode, []step{
			{kind: "no-pool", advises: "pmsapp pool add", raise: joinWithoutPool},
			{kind: "draining", advises: "pmsapp node remove",
				raise: after("pmsapp node token", "pmsapp node drain node2")},
			// The open join token keeps the keys from changing by themselves.
			{kind: "keys", advises: "pmsapp cluster rekey", raise: after()},
		}},
	}
}

func newSiteWithWitness(t *testing.T) *site {
	return newSite(t, testsite.Options{Nodes: 3, Witness: true})
}

// newSiteOfOneNode starts a site whose further nodes have no pools.
func newSiteOfOneNode(t *testing.T) *site {
	return newSite(t, testsite.Options{Nodes: 1, Change: func(node int, cfg *config.Config) {
		if node > 0 {
			cfg.Pools = nil
		}
	}})
}

func createSingle(volume string) string {
	return "pmsapp volume create " + volume + " --size 16M --replicas 1 --nodes node1"
}

func restartInMaintenance(s *site) placeholders {
	s.run("pmsapp cluster wait")
	s.run("pmsapp node maintenance node2")
	s.Must(s.Terminate(1, local.Timeout))
	s.Must(s.Start(1))

	return nil
}

func exportWithoutNFS(s *site) placeholders {
	s.run("pmsapp share create files --size 16M")
	s.run("pmsapp share export files --client 127.0.0.0/8")

	return nil
}

func chooseServerWithoutReplica(s *site) placeholders {
	s.run("pmsapp leader transfer node1")
	s.run("pmsapp volume set a --server node2")
	s.run("pmsapp volume replica remove a --node node2 --yes")

	return nil
}

func loseClass(s *site) placeholders {
	for _, n := range s.Nodes[:2] {
		s.run("pmsapp pool set " + n.Name + " " + n.Config.Pools[0] + " --class fast")
	}

	s.run("pmsapp volume create db --size 16M --class fast")
	s.run("pmsapp pool set node2 " + s.Nodes[1].Config.Pools[0] + " --class slow")

	return placeholders{"PATH": s.newDirectory(), "NODE": "node2"}
}

func evacuateFirstPool(s *site) placeholders {
	s.run("pmsapp pool evacuate node2 " + s.Nodes[1].Config.Pools[0])
	return nil
}

// loseDisk lets node1 start without the disk of its pool.
func loseDisk(s *site) placeholders {
	s.run("pmsapp cluster wait")
	s.Must(s.Terminate(0, local.Timeout))
	s.Must(os.RemoveAll(s.Nodes[0].Config.Pools[0]))
	s.Must(s.Start(0))

	return placeholders{"NEW": s.newDirectory()}
}

// joinWithoutPool also checks that a refused replica leads to the same advice as the warning.
func joinWithoutPool(s *site) placeholders {
	s.run(createSingle("a"))

	second, err := s.Add()
	s.Must(err)
	s.Must(s.Join(s.Ctx, second))

	const want = "pmsapp pool add PATH --node node2"
	if out, _ := s.try(s.Ctx, "pmsapp volume replica raise"); !strings.Contains(out, want) {
		s.T.Errorf("expected a refusal with the advice %q, got %q", want, out)
	}

	return placeholders{"PATH": s.newDirectory()}
}

func forceQuorum(s *site) placeholders {
	s.run("pmsapp cluster wait")
	s.Must(s.Kill(1))
	s.Must(s.Kill(2))
	s.run("pmsapp cluster force-quorum --new-cluster --yes")
	s.Must(s.Start(1))

	return nil
}
