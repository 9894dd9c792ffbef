package api

// These words stand among the users and the limits of quotas.
const (
	DefaultUser = "default"   // each user without a quota of their own, except root and the anonymous users
	Unlimited   = "unlimited" // the default does not apply to this user
	NoQuota     = "none"      // removes the entry
)

// SetQuota is the body of POST /v1/shares/NAME/quotas.
type SetQuota struct {
	User  string `json:"user,omitempty" empty:"refused"` // the number of a user; absent: "default"
	Limit string `json:"limit"`                          // a size such as "20G", or "unlimited"; "none" removes it
}

// UserUsage is how many bytes the files of a user take in a share.
type UserUsage struct {
	UID   uint32 `json:"uid"`
	Used  int64  `json:"used"`
	Limit int64  `json:"limit,omitempty"` // absent: the user has no limit
	Near  bool   `json:"near,omitempty"`  // at least 90 % of the limit are used
	// AtLimit says that the user's writes are refused, because less than 1 MiB of the limit is left.
	AtLimit bool `json:"at_limit,omitempty"`
}

var SetQuotaEndpoint = postTo[SetQuota, Share](row{
	pattern: "POST /v1/shares/{name}/quotas", at: leader, may: operator, names: "{name}",
	does:   "sets or removes the quota of one user of a share, or its default quota",
	client: "SetQuota",
	audit: []string{"set the quota of user {.user} in the share {name} to {.limit}",
		"set the default quota of the share {name} to {.limit}"},
	ifNoBody: Errorf(ErrInvalid, "send limit", "the body is empty"),
})
