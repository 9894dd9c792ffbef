package listening

import (
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
)

// Register implements subject.Subject.
func (s *Switch) Register(r *subject.Registry) {
	s.registerCables(r)
	s.registerNFS(r)

	r.AddRPC(calls.BindReport(ReportMethod, s.cfg.OwnReport))
}
