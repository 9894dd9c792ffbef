package catalog

import (
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// mappedHost returns a catalog whose volume is LUN 1 of the host h1, and a function that makes changes of logins.
func mappedHost(t *testing.T) (*machine, Volume, func(SetHostLogin) ChangeSources) {
	m := newMachine(t)
	_, v := m.three()
	m.do(PutHost{Host{Name: "h1", IQNs: []string{"iqn.a", "iqn.b"}, CHAPUser: "u", CHAPSecret: []byte("first secret")}})
	m.do(RecordServed{1, []VolumeVersion{{Volume: v.ID, Version: 1}}})
	m.do(MapLUN{1, v.ID, Mapping{Host: "h1", LUN: 1}})

	change := func(l SetHostLogin) ChangeSources {
		c := ChangeSources{Epoch: 1, Login: &l}
		for _, v := range m.s.sortedVolumes() {
			c.Servings = append(c.Servings, VolumeServing{v.ID, v.Servings})
		}

		return c
	}

	m.do(FinishUpgrade{To: LoginChangesSince - 1})
	m.fails(ErrUnfinished, change(SetHostLogin{Host: "h1", IQNs: []string{"iqn.a"}}))
	m.do(FinishUpgrade{To: LoginChangesSince})

	return m, v, change
}

func TestOnlyRemovedInitiatorsAndNewCHAPNamesNeedALockout(t *testing.T) {
	secret := []byte("second secret")

	for name, c := range map[string]struct {
		login SetHostLogin
		want  []string
	}{
		"a new secret":        {SetHostLogin{CHAP: &Credentials{"u", secret}}, nil},
		"mutual CHAP":         {SetHostLogin{Mutual: &Credentials{"t", secret}}, nil},
		"a further initiator": {SetHostLogin{IQNs: []string{"iqn.a", "iqn.b", "iqn.c"}}, nil},
		"another initiator":   {SetHostLogin{IQNs: []string{"iqn.a", "iqn.c"}}, []string{"iqn.b"}},
		"another CHAP name":   {SetHostLogin{CHAP: &Credentials{"v", secret}}, []string{"iqn.a", "iqn.b"}},
		"no CHAP":             {SetHostLogin{CHAP: &Credentials{}}, []string{"iqn.a", "iqn.b"}},
	} {
		m, v, change := mappedHost(t)
		c.login.Host = "h1"
		want := c.login.ApplyTo(m.s.Hosts["h1"])

		var got []string
		losses, err := m.s.AccessLosses(change(c.login))
		for _, l := range losses {
			got = append(got, l.Initiators...)
		}
		if err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%s: got a lockout of %v (%v), want %v", name, got, err, c.want)
		}

		if c.want != nil {
			m.fails(ErrNotServed, ChangeSources{Epoch: 1, Login: &c.login})
		}
		m.do(change(c.login))
		if !m.s.Hosts["h1"].equal(want) || len(m.s.Maps[v.ID]) != 1 {
			t.Errorf("%s: got %+v with the maps %v, want %+v with its LUN", name, m.s.Hosts["h1"], m.s.Maps, want)
		}
	}
}

func TestChangedHostKeepsTheRulesOfANewOne(t *testing.T) {
	m, _, change := mappedHost(t)
	m.do(PutHost{Host{Name: "h2", IQNs: []string{"iqn.c"}}})

	m.fails(ErrNoHost, change(SetHostLogin{Host: "h3", IQNs: []string{"iqn.d"}}))
	m.fails(ErrNameTaken, change(SetHostLogin{Host: "h1", IQNs: []string{"iqn.c"}}))
	m.fails(ErrInvalid, change(SetHostLogin{Host: "h1", CHAP: &Credentials{User: "u"}}))
	m.fails(ErrInvalid, change(SetHostLogin{Host: "h1", Mutual: &Credentials{"t", []byte("first secret")}}))
}

func TestInitiatorCannotTakeItsStaleDiskToAnotherHost(t *testing.T) {
	m, other, change := mappedHost(t)
	other.ID, other.Name = ids.NewVolume(), "other"
	m.do(CreateVolume{Epoch: 1, Volume: other})
	m.do(RecordServed{1, []VolumeVersion{{Volume: other.ID, Version: 1}}})
	m.do(PutHost{Host{Name: "h2", IQNs: []string{"iqn.c"}}})
	m.do(MapLUN{1, other.ID, Mapping{Host: "h2", LUN: 1}})
	m.do(change(SetHostLogin{Host: "h1", IQNs: []string{"iqn.a"}}))

	_, err := m.s.AccessLosses(change(SetHostLogin{Host: "h2", IQNs: []string{"iqn.b"}}))
	if err == nil || !strings.Contains(err.Error(), "iqn.b had another disk as LUN 1") {
		t.Errorf("got %v, want a refusal that names the LUN", err)
	}

	m.do(change(SetHostLogin{Host: "h1", IQNs: []string{"iqn.a", "iqn.b"}})) // There LUN 1 is the same disk.
}

func TestNewPasswordDoesNotBringAFormerRoleBack(t *testing.T) {
	m, _, _ := mappedHost(t)
	anna := User{Name: "anna", Role: "admin", Password: "$argon2id$1"}
	m.do(PutUser{User: anna})
	m.fails(ErrNoUser, SetUserRole{Name: "bert", Role: "admin"})
	m.do(SetUserRole{Name: "anna", Role: "read-only"})

	anna.Password = "$argon2id$2"
	m.do(PutUser{User: anna, Change: true})

	if got := m.s.Users["anna"]; got.Role != "read-only" || got.Password != anna.Password {
		t.Errorf("got %+v, want the new role and the new password", got)
	}
}
