package web

import (
	"errors"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// A browser drops "." and ".." from the path of a call, so it could never change or delete what has such a name.
func TestNothingGetsANameThatBrowsersDrop(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a daemon")
	}

	s := testsite.New(t, testsite.Options{Nodes: 1, NFS: true})
	s.Run("volume create vm1 --size 16M --replicas 1 --yes")
	s.Run("snapshot create vm1 --name ...")
	s.Succeeds(s.Client().AddRepository(s.Ctx, api.NewRepository{Name: "usb", Address: t.TempDir()}))

	for _, name := range []string{".", ".."} {
		for command, reason := range map[string]string{
			"snapshot create vm1 --name":                              "cannot be a part of a URL",
			"snapshot set vm1 ... --name":                             "cannot be a part of a URL",
			"backup create vm1 --name":                                "cannot be a part of a URL",
			"schedule create --volumes * --every 1d --keep-daily 1":   "cannot be a part of a URL",
			"volume create --size 16M --replicas 1":                   "cannot name a volume",
			"volume rename vm1":                                       "cannot name a volume",
			"share create --size 16M --replicas 1":                    "cannot name a volume",
			"host add --iqn iqn.2026-11.test:host --address 10.0.0.1": "letters",
			"token add --role read-only":                              "letters",
		} {
			s.Refuses(reason, command+" "+name+" --yes")
		}

		c := s.Client()
		for kind, err := range map[string]error{
			"repository": errorOf(c.AddRepository(s.Ctx, api.NewRepository{Name: name, Address: t.TempDir()})),
			"user":       errorOf(c.AddUser(s.Ctx, api.NewUser{Name: name, Role: "admin", Password: officePassword})),
			"group":      errorOf(c.SetGroupMember(s.Ctx, name, "esx1", api.NewGroupMember{Addresses: someAddress()})),
			"member":     errorOf(c.SetGroupMember(s.Ctx, "esx", name, api.NewGroupMember{Addresses: someAddress()})),
			"receiver": errorOf(c.AddReceiver(s.Ctx,
				api.NewReceiver{Name: name, Form: "webhook", URL: "http://127.0.0.1:1/"})),
		} {
			if !errors.Is(err, api.ErrInvalid) {
				t.Errorf("a %s named %q: got %v, want a refusal of the name", kind, name, err)
			}
		}
	}
}

func errorOf(_ any, err error) error { return err }

func someAddress() []string { return []string{"192.0.2.1"} }

func TestPathOfANewDiskMayEndWithASlash(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a daemon")
	}

	s := testsite.New(t, testsite.Options{Nodes: 1})
	added := t.TempDir()
	replacement := t.TempDir()

	s.Run("pool add --node node1 --yes", added+"/")
	s.Run("pool replace node1 --yes", added, replacement+"/")

	s.AwaitStatus("the new pool under its clean path", func(status api.Status) bool {
		pools := status.Nodes[0].Pools
		return len(pools) == 2 && (pools[0].Path == replacement || pools[1].Path == replacement)
	})
}
