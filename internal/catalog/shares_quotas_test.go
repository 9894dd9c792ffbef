package catalog

import (
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/internal/ids"
)

func TestUserQuotasAreReplacedAsAWholeOrOneByOne(t *testing.T) {
	m := newMachine(t)
	nodes, _ := m.three()
	v := m.share(nodes)
	all := SetUserQuotas{Volume: v.ID, Quotas: UserQuotas{DefaultQuota: 4096, 1000: 8192}}

	m.fails(ErrUnfinished, all)
	m.do(FinishUpgrade{To: Version})

	for i, step := range []struct {
		command SetUserQuotas
		want    UserQuotas
	}{
		{all, all.Quotas},
		{SetUserQuotas{v.ID, UserQuotas{7: Unlimited}, new(uint32(7))},
			UserQuotas{DefaultQuota: 4096, 1000: 8192, 7: Unlimited}},
		{SetUserQuotas{v.ID, nil, new(uint32(1000))}, UserQuotas{DefaultQuota: 4096, 7: Unlimited}},
		{SetUserQuotas{Volume: v.ID}, nil},
	} {
		m.do(step.command)

		if diff := cmp.Diff(step.want, m.s.Volumes[v.ID].UserQuotas); diff != "" {
			t.Errorf("step %d: the quotas differ (-want +got):\n%s", i, diff)
		}
	}

	many := UserQuotas{}
	for uid := range uint32(maxUserQuotas + 1) {
		many[uid] = 4096
	}

	m.fails(ErrInvalid, SetUserQuotas{Volume: v.ID, Quotas: many})
	m.fails(ErrInvalid, SetUserQuotas{Volume: v.ID, Quotas: UserQuotas{1: -1}})
	m.fails(ErrNoVolume, SetUserQuotas{Volume: ids.NewVolume(), Quotas: all.Quotas})
}

func TestDefaultQuotaSparesRootAndAnonymousUsersButTheirOwnQuotaHolds(t *testing.T) {
	m := newMachine(t)
	nodes, _ := m.three()
	v := m.share(nodes)
	rule := ShareRule{Clients: netip.MustParsePrefix("192.0.2.0/24"), Squash: SquashAll, AnonUID: 99}

	m.do(FinishUpgrade{To: Version})
	m.do(ExportShare{Epoch: 1, Export: ShareExport{Volume: v.ID, Rules: []ShareRule{rule}}})

	for _, c := range []struct{ quotas, want UserQuotas }{
		{nil, UserQuotas{0: Unlimited, 1000: Unlimited}},
		{UserQuotas{1000: 5}, UserQuotas{1000: 5, 1001: Unlimited}},
		{UserQuotas{DefaultQuota: 7, 1000: Unlimited},
			UserQuotas{0: Unlimited, 99: Unlimited, nobody: Unlimited, 1000: Unlimited, 1001: 7}},
		{UserQuotas{DefaultQuota: 7, 0: 1, 99: 2, nobody: 3}, UserQuotas{0: 1, 99: 2, nobody: 3}},
	} {
		m.do(SetUserQuotas{Volume: v.ID, Quotas: c.quotas})

		for uid, want := range c.want {
			if got := m.s.QuotaOf(v.ID, uid); got != want {
				t.Errorf("with %v, user %d has the limit %d, want %d", c.quotas, uid, got, want)
			}
		}
	}
}
