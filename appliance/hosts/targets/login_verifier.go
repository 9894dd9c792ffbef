package targets

import (
	"strings"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/target"
	"github.com/pmsapp/pmsapp/target/scsi"
)

// verifyPrefix is the prefix of the initiator name with which a node logs in to check what hosts see at a portal.
const verifyPrefix = targetPrefix + "verify:"

// VerifierName returns the initiator name with which a node logs in to check what hosts see at a portal.
func VerifierName(self ids.Node) string { return verifyPrefix + self.String() }

// IsVerifier reports whether an initiator name has the form that VerifierName returns.
func IsVerifier(initiator string) bool { return strings.HasPrefix(initiator, verifyPrefix) }

// isVerifierLogin reports whether a login claims, by its initiator name, to come from a node that checks what hosts
// see. The initiator still has to prove that it is a node: see Credentials.
func (r *Registry) isVerifierLogin(l target.Login) bool {
	return len(r.cfg.Verifier.Initiator.Secret) > 0 && IsVerifier(l.Initiator)
}

// openVerifier accepts the login of a node that checks LUNs. At the target of an exported volume the node sees what
// hosts see. At the common target it sees all mapped units, with numbers that apply only to this session. It can ask
// for their identities, and do nothing else.
func (r *Registry) openVerifier(l target.Login) (target.OpenResult, error) {
	if l.User != r.cfg.Verifier.Initiator.Name {
		return target.OpenResult{}, target.ErrForbidden
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	luns := map[uint16]*scsi.LU{}
	if r.isCommon(l.Target) {
		for _, u := range r.units {
			if !r.isExported(u) {
				luns[uint16(len(luns))] = u.lu
			}
		}
	} else if w := r.views[viewKey{target: strings.ToLower(l.Target)}]; w != nil {
		luns = w.target.LUNs()
	} else {
		return target.OpenResult{}, target.ErrUnavailable
	}
	t := scsi.NewTarget(l.Target, r.cfg.Group)
	if err := t.SetLUNs(luns); err != nil {
		return target.OpenResult{}, err
	}
	return target.OpenResult{Nexus: verifierNexus{t.Nexus(l)}}, nil
}

// verifierNexus is a session that accepts only commands which ask for the identity of a unit (SPC-4: INQUIRY, REPORT
// LUNS, REPORT TARGET PORT GROUPS, REQUEST SENSE).
type verifierNexus struct{ *scsi.Nexus }

func isIdentityCommand(cdb []byte) bool {
	switch cdb[0] {
	case 0x12, 0xa0, 0x03:
		return true
	}
	return cdb[0] == 0xa3 && cdb[1]&0x1f == 0x0a
}

// Accept passes identity commands on to the SCSI layer. For any other command it requests no data transfer.
func (a verifierNexus) Accept(t *target.Task) target.TaskNeeds {
	if !isIdentityCommand(t.CDB) {
		return target.TaskNeeds{}
	}
	return a.Nexus.Accept(t)
}

// Execute executes identity commands, and refuses all others with INVALID COMMAND OPERATION CODE.
func (a verifierNexus) Execute(t *target.Task) {
	if isIdentityCommand(t.CDB) {
		a.Nexus.Execute(t)
		return
	}
	refuseCommand(t, noSuchCommand)
}

// These are additional sense codes, each with its qualifier.
const (
	noSuchCommand = 0x2000 // INVALID COMMAND OPERATION CODE
	accessDenied  = 0x2002 // ACCESS DENIED - NO ACCESS RIGHTS
	noSuchUnit    = 0x2500 // LOGICAL UNIT NOT SUPPORTED
)

// statusBusy is the SCSI status after which a host repeats its command.
const statusBusy = 0x08

// refuseCommand ends a task with CHECK CONDITION, ILLEGAL REQUEST and an additional sense code.
func refuseCommand(t *target.Task, code uint16) {
	t.Status = 2
	t.Sense = append(t.SenseBuf[:0], 0x70, 0, 5, 0, 0, 0, 0, 10, 0, 0, 0, 0, byte(code>>8), byte(code), 0, 0, 0, 0)
	t.Done(t)
}

// Manage refuses all task management functions.
func (a verifierNexus) Manage(target.Management) (target.Response, []any, func(func(target.Response))) {
	return target.FunctionNotAuthorized, nil, nil
}
