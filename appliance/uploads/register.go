package uploads

import "github.com/pmsapp/pmsapp/appliance/base/subject"

// Register implements subject.Subject.
func (b *Backend) Register(r *subject.Registry) {
	b.registerInspection(r)
	b.registerShare(r)
	b.registerShareChanges(r)
	b.registerShareFile(r)
	b.registerVolume(r)
	b.registerVolumeCreate(r)
}
