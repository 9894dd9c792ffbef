package catalog

import "testing"

// TestReplicaTLS: the encryption begins with the end of the upgrade. Each change of it outdates the sessions until the
// next take-over, and a repeated command does not.
func TestReplicaTLS(t *testing.T) {
	m := newMachine(t)
	n, _ := m.three()
	expect := func(after string, encrypts bool, outdated OutdatedReason) {
		t.Helper()
		if m.s.EncryptsReplicaTraffic() != encrypts || m.s.ReplicaTLS.Outdated != outdated {
			t.Errorf("after %s: %v, %+v", after, m.s.EncryptsReplicaTraffic(), m.s.ReplicaTLS)
		}
	}
	takeOver := func(epoch uint64) { m.do(TakeOver{Node: n[0].ID, Epoch: epoch}) }
	takeOver(m.s.Epoch + 1)
	m.fails(ErrUnfinished, SetReplicaTLS{Encrypt: true})
	m.do(FinishUpgrade{To: ReplicaTLSSince - 1})
	expect("an older upgrade", false, 0)
	m.do(FinishUpgrade{To: ReplicaTLSSince})
	takeOver(m.s.Epoch)
	expect("the upgrade, and a repeated take-over", true, BySwitch)
	takeOver(m.s.Epoch + 1)
	m.do(FinishUpgrade{To: ReplicaTLSSince})
	m.do(SetReplicaTLS{Encrypt: true})
	expect("commands that change nothing", true, 0)
	m.do(SetReplicaTLS{})
	expect("the switch", false, BySwitch)
}

func TestGuestCompressionNeedsTheUpgradeAndOutlastsASwitchOfTLS(t *testing.T) {
	m := newMachine(t)
	m.do(FinishUpgrade{To: GuestCompressionSince - 1})
	m.fails(ErrUnfinished, SetGuestCompression{On: true})

	m.do(FinishUpgrade{To: GuestCompressionSince})
	m.do(SetGuestCompression{On: true})
	m.do(SetReplicaTLS{Encrypt: false})
	if !m.s.ReplicaTLS.CompressesGuests {
		t.Error("expected the compression to stay on")
	}
}
