package api

// LoginAttempts says from where logins under one iSCSI name have come, at any node and whether they succeeded or not.
// Any machine can claim a name, so a person has to check the addresses before they are admitted.
type LoginAttempts struct {
	Initiator string   `json:"initiator"`
	Addresses []string `json:"addresses"`
}

var GetLoginAttemptsEndpoint = getList(row{
	pattern: "GET /v1/login-attempts", at: leader, may: reader, names: "-",
	does:   "lists from where initiators are logged in, or have tried to within a day",
	client: "LoginAttempts()",
}, func(a LoginAttempts) string { return a.Initiator }, func(a LoginAttempts) string { return a.Initiator })
