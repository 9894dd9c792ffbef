package settings

// certificateRows returns the certificate that an admin has uploaded.
func certificateRows() []Row {
	return []Row{{
		Name: "certificate", Title: "the uploaded certificate", Scope: OfCluster,
		Fields: "State.WebCertificate WebCertificate.Chain WebCertificate.Key", Default: "off",
		Read:    func(o Owner) string { return boolValue(o.State.WebCertificate.IsSet(), "on", "off") },
		Line:    func(Owner, string) string { return "pmsapp certificate upload FILE --key FILE" },
		Restore: LeftOut, Why: "its private key is a secret, which backups of volumes do not have",
	}}
}
