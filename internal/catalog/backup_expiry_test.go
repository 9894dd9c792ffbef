package catalog

import "testing"

func TestEachCheckReplacesTheExpiryOfTheBucket(t *testing.T) {
	m, _, _, _ := withRepository(t)
	job := RepositoryJob{1, offsite().ID}
	ruled := BackupsChecked{RepositoryJob: job, Expires: m.at.AddDate(0, 0, 37)}

	m.fails(ErrUnfinished, ruled)
	m.do(FinishUpgrade{To: BucketExpirySince})

	for _, check := range []BackupsChecked{ruled, {RepositoryJob: job}} {
		m.do(check)

		if got := m.s.Repositories[job.Repository].Upkeep.Expires; !got.Equal(check.Expires) {
			t.Errorf("expected the expiry %v, got %v", check.Expires, got)
		}
	}
}
