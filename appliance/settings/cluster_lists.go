package settings

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// listRows returns the rows for the cluster's lists of objects, such as nodes, pools and tokens. A restored site does
// not get these objects. Their values have no secrets.
func listRows() []Row {
	return []Row{{
		Name: "pool_class", Title: "the class of the pool", Scope: OfCluster, Names: poolNames,
		Fields: "PoolClass.Class PoolClass.Named", Default: catalog.AutoClass, Read: poolClassOf,
		Line: func(o Owner, value string) string {
			node, path, _ := strings.Cut(o.Name, ":")
			return commandLine("pool set", node, path) + quotedFlag("class", value)
		},
		Restore: LeftOut, Why: "this cluster has other disks",
	}, {
		Name: "home_address", Title: "the home address of", Scope: OfCluster, Names: nodeNames,
		Fields: "HomeAddress.Address HomeAddress.Node", Read: homeOf,
		Line:    func(o Owner, value string) string { return commandLine("home-address add", o.Name, value) },
		Restore: LeftOut, Why: "this cluster may be in another network, or the old one may still have the address",
	}, {
		Name: "user", Title: "the user", Scope: OfCluster, Fields: "User.Name User.Role User.Prefix User.Password",
		Names: func(st *catalog.State) []string { return slices.Sorted(maps.Keys(st.Users)) },
		Read: func(o Owner) string {
			u := o.State.Users[o.Name]
			return options{}.add("role", u.Role).add("prefix", u.Prefix).String()
		},
		Line: func(o Owner, value string) string {
			return commandLine("user add", o.Name) + optionsOf(value).flags("role", "prefix")
		},
		Restore: LeftOut, Why: noAccess,
	}, {
		Name: "token", Title: "the token", Scope: OfCluster, Names: tokenNames, Read: tokenOf,
		Fields: "APIToken.Name APIToken.Role APIToken.Prefix APIToken.Digest APIToken.Expires APIToken.Quota " +
			"APIToken.Hosts",
		Line: func(o Owner, value string) string {
			given := optionsOf(value)
			if quota, err := strconv.ParseInt(given.get("quota"), 10, 64); err == nil {
				given["quota"] = []string{sizeWithUnit(quota)}
			}

			return commandLine("token add", o.Name) + given.flags("role", "prefix", "quota", "host", "days")
		},
		Restore: LeftOut, Why: noAccess,
	}, {
		Name: "receiver", Title: "the receiver", Scope: OfCluster, Read: receiverOf,
		Names: func(st *catalog.State) []string { return slices.Sorted(maps.Keys(st.Receivers)) },
		Fields: "Receiver.Name Receiver.Form Receiver.URL Receiver.From Receiver.To Receiver.User Receiver.Secret " +
			"Receiver.CA Receiver.MinLevel Receiver.TokenURL Receiver.ClientID Receiver.Refresh Receiver.Weekly",
		Line: func(o Owner, value string) string {
			x := optionsOf(value)
			x.add("type", x["form"]...) // Backups have the former names of these two flags.
			x.add("min-severity", x["least"]...)

			return commandLine("notify add", o.Name, "URL") + x.boolFlag("weekly") +
				x.flags("type", "to", "from", "user", "token-url", "client-id", "min-severity")
		},
		Restore: LeftOut, Why: "a repository must not decide where messages go",
	}, {
		Name: "declined", Title: "the dismissed item of the checklist", Scope: OfCluster, Fields: "State.Declined",
		Names: func(st *catalog.State) []string { return st.Declined },
		Read:  func(o Owner) string { return boolValue(slices.Contains(o.State.Declined, o.Name), "true", "") },
		Line: func(o Owner, _ string) string {
			return commandLine("cluster protection") + quotedFlag("dismiss", o.Name)
		},
		Restore: LeftOut, Why: "a repository must not hide what this cluster lacks",
	}, {
		Name: "repository", Title: "the settings of the repository", Scope: OfCluster, Names: repositoryNames,
		Fields: "Repository.Unique RepositorySettings.Name RepositorySettings.Address RepositorySettings.Secrets " +
			"RepositorySettings.CA RepositorySettings.Fingerprint RepositorySettings.Node " +
			"RepositorySettings.Removable RepositorySettings.LockDays RepositorySettings.Limit " +
			"RepositorySettings.DownloadLimit " +
			"RepositorySettings.VerifyData Secrets.Passphrase Secrets.KeyID Secrets.Key",
		Read: repositoryOf, Has: hasRepository, Line: repositoryLine,
		Restore: LeftOut, Why: "only an admin says where backups go, and how",
	}}
}

const noAccess = "a repository must not decide who may use the cluster"

func nodeNames(st *catalog.State) (names []string) {
	for _, n := range st.NodesByName() {
		names = append(names, n.Name)
	}
	return names
}

// poolNames names each pool as NODE:PATH.
func poolNames(st *catalog.State) (names []string) {
	for _, n := range st.NodesByName() {
		for _, p := range n.Pools {
			names = append(names, n.Name+":"+p.Path)
		}
	}
	return names
}

func poolClassOf(o Owner) string {
	node, path, _ := strings.Cut(o.Name, ":")
	n, _ := o.State.NodeNamed(node)
	for _, p := range n.Pools {
		if c := o.State.Classes[p.ID]; p.Path == path && c.Named {
			return c.Class
		}
	}
	return catalog.AutoClass
}

func homeOf(o Owner) string {
	n, _ := o.State.NodeNamed(o.Name)
	h, has := o.State.HomeOf(n.ID)
	return boolValue(has, h.Address.String(), "")
}

// tokenNames returns the names of the API tokens, except those that are login sessions of users.
func tokenNames(st *catalog.State) (names []string) {
	for _, a := range st.APITokens {
		if a.User == "" {
			names = append(names, a.Name)
		}
	}
	return names
}

// tokenOf describes a token. It says whether the token expires, but not when: the admin has to choose the lifetime of
// its replacement.
func tokenOf(o Owner) string {
	for _, a := range o.State.APITokens {
		if a.Name == o.Name {
			return options{}.add("role", a.Role).add("prefix", a.Prefix).add("quota", strconv.FormatInt(a.Quota, 10)).
				add("host", a.Hosts...).add("days", boolValue(a.Expires.IsZero(), "", "DAYS")).String()
		}
	}
	return ""
}

// receiverOf returns the settings of a receiver. It omits the receiver's URL, which may contain secrets.
func receiverOf(o Owner) string {
	r := o.State.Receivers[o.Name]
	return options{}.add("form", r.Form).add("to", r.To).add("from", r.From).add("user", r.User).
		add("token-url", r.TokenURL).add("client-id", r.ClientID).add("least", r.MinLevel).
		add("weekly", boolValue(r.Weekly, "true", "")).String()
}

// repositoryNames returns the names of the repositories, except those that are attached read-only as of a past time
// (AsOf).
func repositoryNames(st *catalog.State) (names []string) {
	for _, r := range st.RepositoriesByName() {
		if r.AsOf.IsZero() {
			names = append(names, r.Name)
		}
	}
	return names
}

// repositoryOptions returns the settings of a repository that do not depend on how a cluster reaches it.
func repositoryOptions(r catalog.Repository) options {
	return options{"verify-data": {strconv.Itoa(r.VerifyData)}}.add("removable", boolValue(r.Removable, "true", "")).
		add("lock-days", strconv.Itoa(r.LockDays)).add("limit", strconv.FormatInt(r.Limit, 10)).
		add("download-limit", strconv.FormatInt(r.DownloadLimit, 10))
}

func repositoryOf(o Owner) string {
	r, err := o.State.RepositoryNamed(o.Name)
	return boolValue(err == nil, repositoryOptions(r).add("id", r.Unique).add("address", r.Address).add("node",
		r.Node).String(), "")
}

// sameRepository finds the repository that has the unique id given in the options x. In this cluster the repository may
// have another name and address than x says.
func sameRepository(st *catalog.State, x options) (catalog.Repository, bool) {
	for _, r := range st.RepositoriesByName() {
		if r.Unique == x.get("id") && r.AsOf.IsZero() {
			return r, true
		}
	}
	return catalog.Repository{}, false
}

func (o options) repositoryFlags() string {
	return o.boolFlag("removable") + o.flags("lock-days", "limit", "verify-data")
}

func hasRepository(o Owner, value string) bool {
	x := optionsOf(value)
	r, found := sameRepository(o.State, x)
	return found && repositoryOptions(r).repositoryFlags() == x.repositoryFlags()
}

func repositoryLine(o Owner, value string) string {
	x := optionsOf(value)
	if r, found := sameRepository(o.State, x); found {
		return commandLine("repository set", r.Name) + x.repositoryFlags()
	}
	return commandLine("repository add", o.Name, x.get("address")) + x.flags("node") + x.repositoryFlags()
}
