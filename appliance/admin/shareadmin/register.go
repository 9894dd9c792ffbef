package shareadmin

import "github.com/pmsapp/pmsapp/appliance/base/subject"

// Register implements subject.Subject.
func (b *Backend) Register(r *subject.Registry) {
	b.registerBackend(r)
	b.registerClock(r)
	b.registerLoad(r)
	b.registerLocks(r)
	b.registerOwner(r)
	b.registerQuotas(r)
	b.registerRules(r)
	b.registerUncertainFiles(r)
}
