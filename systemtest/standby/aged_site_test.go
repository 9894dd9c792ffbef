package standby

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/systemtest/rig/agedsite"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// ownPrefix begins the names of the volumes that the aged home has of its own.
const ownPrefix = "home-"

// agedSite is a site of package agedsite. Its guest is off.
type agedSite struct {
	*site
	aged *agedsite.Site
}

func newAgedSite(t *testing.T, name string, options agedsite.Options) agedSite {
	options.Binary = *binary
	aged := agedsite.New(t, options)
	aged.StopGuest()

	s := agedSite{&site{Site: aged.At(testsite.OnHost()), name: name}, aged}
	for _, node := range []int{agedsite.Node1, agedsite.Node2} {
		s.reachedAt = append(s.reachedAt, s.Nodes[node].Config.Address.API)
	}

	return s
}

// newAgedHome starts an aged site that can be the standby of another one: its volumes have other names, and each
// storage node has a further disk.
func newAgedHome(t *testing.T) agedSite {
	s := newAgedSite(t, "home", agedsite.Options{FullDirectory: true})
	s.addDisks()

	s.run("share unexport %s --yes", agedsite.Share)
	var renamed []string
	for _, dataset := range s.aged.Datasets() { // A volume comes before its snapshots.
		if dataset == agedsite.TrashedVolume {
			continue
		}

		if !strings.Contains(dataset, "@") {
			s.aged.Run("volume rename %s %s --yes", dataset, ownPrefix+dataset)
			renamed = append(renamed, dataset)
		}
		s.aged.Expect(ownPrefix+dataset, s.aged.Content(dataset))
	}

	for _, volume := range renamed {
		s.aged.Forget(volume)
	}
	s.run("share export %s --insecure --client 127.0.0.1 --squash none", ownPrefix+agedsite.Share)

	return s
}

func (s agedSite) addDisks() {
	for node, kind := range []agedsite.DiskKind{agedsite.WholeDisk, agedsite.Directory} {
		s.aged.Run("pool add %s --node %s", s.aged.AddDisk(node, kind).Path, s.Nodes[node].Name)
	}
}

// cutPower cuts the power of all nodes, and starts them again.
func (s agedSite) cutPower() {
	nodes := s.aged.Running()
	s.aged.CutPower(nodes...)
	s.aged.Start(nodes...)
	s.aged.WaitHealthy()
}

// replaceFullDisk gives the node whose pool is almost full a larger disk.
func (s agedSite) replaceFullDisk() {
	node := s.aged.FullNode()
	s.aged.Run("pool replace %s %s %s", s.Nodes[node].Name, s.aged.Pool(node).Path,
		s.aged.AddDisk(node, agedsite.WholeDisk).Path)
}
