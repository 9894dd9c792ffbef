package event

import "fmt"

// The kinds of this section. Their rows say what they mean.
const (
	Command           Kind = "command"
	LoginRefused      Kind = "login-refused"
	PasswordRefused   Kind = "password-refused"
	ConnectionRefused Kind = "connection-refused"
	AdminTokenChanged Kind = "admin-token-changed"
	TimeoutsChanged   Kind = "timeouts-changed"
)

// accessRows returns the rows of the event table for the section "People and access".
func accessRows() []Row {
	return []Row{{
		Kind: Command, Level: Info,
		Means: "An entry of the audit log: who changed what, and by which call.",
		Text: func(a Args) string {
			return a.caller() + " " + a.Did + prefixed(": this failed: ", a.Error)
		},
	}, {
		Kind: LoginRefused, Level: Info,
		Means:  "An iSCSI host was refused for its name, address or password, or has no LUN.",
		Advice: "Look for a typing error, a foreign host, or the limit that the text names.",
		Text: func(a Args) string {
			switch {
			case a.Case == AtLimit && a.Name == "":
				return fmt.Sprintf("a connection from %s was refused because a limit was reached: %s", a.Address, a.Why)
			case a.Case == AtLimit:
				return fmt.Sprintf("the login of %s at %s to %s was refused because a limit was reached: %s", a.Name,
					a.Address, a.Target, a.Why)
			case a.Target == "":
				return fmt.Sprintf("%s at %s may not discover targets: %s", a.Name, a.Address, a.Error)
			}
			return fmt.Sprintf("%s at %s may not use %s: %s", a.Name, a.Address, a.Target, a.Error)
		},
		Guidance: func(Args) Guidance {
			return Guidance{"", "Guests on that host cannot use the volume.",
				"If the host is yours, compare its iSCSI name, address and password with the export.",
				"pmsapp host list"}
		},
	}, {
		Kind: PasswordRefused, Level: Warning,
		WhyNoWarning: "The attempts were refused, and their throttling ends by itself.",
		Means:        "Many wrong passwords came from an address, or many wrong passwords or codes for a user.",
		Advice: "Find out whose address it is. Further attempts wait for up to 15 minutes, " +
			"and codes for an hour.",
		Text: func(a Args) string {
			if a.Case == WrongCodes {
				return fmt.Sprintf("many wrong codes were tried for the user %s with the right password, the last one "+
					"from %s: if that was somebody else, change the password", a.Name, a.Address)
			}
			if a.Name == "" {
				return fmt.Sprintf("many wrong passwords came from %s; the next ones have to wait", a.Address)
			}
			return fmt.Sprintf("many wrong passwords were tried for the user %s, the last one from %s: somebody "+
				"guesses, or a program has an old password", a.Name, a.Address)
		},
		Guidance: func(a Args) Guidance {
			if a.Case == WrongCodes {
				return Guidance{"somebody has the password of the user " + a.Name + ", and has tried many wrong codes",
					"None: the login was refused.", "If that was not this user, change the password.",
					"pmsapp user password " + a.Name}
			}

			return Guidance{"many wrong passwords were tried" + prefixed(" from ", a.Address),
				"None. Further attempts to log in have to wait for up to 15 minutes.",
				"Find out whose address that is. If it is a stranger's, block it in the firewall.", ""}
		},
	}, {
		Kind: ConnectionRefused, Level: Info,
		Means:  "A client has too many NFS connections.",
		Advice: "Each disk that QEMU opens by `nfs://` takes one. Mount the share on the host instead.",
		Text: func(a Args) string {
			switch a.Case {
			case AllClients:
				return fmt.Sprintf("refused: %d NFS connections of all clients are open, as many as there may be; "+
					"%s wanted one more", a.Count, a.Address)
			case Strangers:
				return fmt.Sprintf("refused: %d NFS connections of addresses that no share is exported to are open, "+
					"as many as there may be; %s wanted one more", a.Count, a.Address)
			}
			return fmt.Sprintf("refused: %s has %d NFS connections open, as many as one address may have", a.Address,
				a.Count)
		},
		Guidance: func(Args) Guidance {
			return Guidance{"", "That client cannot open further files or disks by NFS.",
				"Mount the share on the host, so that its guests share one connection.", ""}
		},
	}, {
		Kind: AdminTokenChanged, Level: Warning,
		WhyNoWarning: reportsAdminAction,
		Means:        "There is a new admin token, or the console let an admin in.",
		Advice:       "Nothing, if an admin did it.",
		Text: func(a Args) string {
			if a.Case == LetIn {
				return fmt.Sprintf("%s has let %s in as an admin", a.caller(), a.Name)
			}
			return "the cluster has a new admin token; the former one has ended"
		},
		Guidance: func(Args) Guidance {
			return Guidance{"", stopsNone + "Somebody has new access as an admin.",
				"If that was none of your admins, suspect an intruder, and look up what was changed.", showAuditLog}
		},
	}, {
		Kind: TimeoutsChanged, Level: Info,
		Means:  "Somebody changed timeouts of the cluster.",
		Advice: "Nothing, if an admin did it.",
		Text:   func(a Args) string { return fmt.Sprintf("%s changed timeouts: %s", a.caller(), a.Did) },
	}}
}
