package recovery

import "github.com/pmsapp/pmsapp/appliance/base/subject"

// Register implements subject.Subject.
func (b *Backend) Register(r *subject.Registry) {
	b.registerAdopt(r)
	b.registerForce(r)
	b.registerLeftovers(r)
	b.registerWithdraw(r)
}
