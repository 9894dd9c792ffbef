package health

import (
	"time"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
)

// machineWarnings applies the rules of this file.
func machineWarnings(f Facts) []warning.Warning {
	return f.applyRules(machineFindings, statesIgnoringFlushes, certificateExpiring)
}

// machineFindings turns the results of each node's machine check (`pmsapp check`) into warnings.
func machineFindings(f Facts) (out []warning.Warning) {
	for _, n := range f.nodesThatReported() {
		for _, x := range n.Machine.Findings.Firewall {
			out = append(out, warning.Firewall.About(warning.Node(n.Name), x))
		}
		for _, x := range n.Machine.Findings.Machine {
			out = append(out, warning.Machine.About(warning.Node(n.Name), x))
		}
	}
	return out
}

// These are the values of Finding.About for the certificate in a node's configuration, and for the uploaded one.
const configuredCertificate, uploadedCertificate = "api.certificate", "certificate"

// certificateExpiring warns of the end of the uploaded certificate, with the kind that reports a configured one. All
// nodes present that certificate, so the subject is the cluster.
func certificateExpiring(f Facts) []warning.Warning {
	if f.CertificateEnd.IsZero() || f.CertificateEnd.Sub(f.Now) > warning.ExpiryNotice {
		return nil
	}
	const who = "the uploaded certificate"
	verb := "expires"
	if f.Now.After(f.CertificateEnd) {
		verb = "expired"
	}
	summary := verb + " on " + f.CertificateEnd.UTC().Format(time.DateOnly)
	w := warning.Machine.About(warning.Cluster(), warning.Finding{About: uploadedCertificate,
		Summary: who + " " + summary, Todo: "upload a renewed one", Command: "pmsapp certificate upload FILE"})
	w.Brief.Who, w.Brief.Summary = who, summary
	return singleWarning(w)
}
