package cli

import (
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// aliasTag is the struct tag that gives a command a second name. The parser kong has its own tag `aliases`, but that
// puts the alias into the path of the command.
const aliasTag = "alias"

// Alias returns the second name of the command that has this tag, or "" if there is none.
func Alias(tag *kong.Tag) string {
	return tag.Get(aliasTag)
}

// resolveAliases returns args with the real names of commands in place of their aliases. It stops at a word that stands
// where a subcommand is expected, but names no subcommand. The result unknown is then that word, and the result group
// is the parent command.
func resolveAliases(root *kong.Node, args []string) (resolved []string, group *kong.Node, unknown string) {
	resolved, group = slices.Clone(args), root
	flags := slices.Clone(root.Flags)
	for i := 0; i < len(args) && args[i] != "--"; i++ {
		word := args[i]
		if option, isFlag := strings.CutPrefix(word, "--"); isFlag {
			if slices.ContainsFunc(flags, func(f *kong.Flag) bool { return f.Name == option && !f.IsBool() }) {
				i++ // the next word is the flag's value
			}
		} else if !group.Leaf() && !strings.HasPrefix(word, "-") {
			command := subcommand(group, word)
			if command == nil {
				return resolved, group, word
			}
			resolved[i], group, flags = command.Name, command, append(flags, command.Flags...)
		}
	}
	return resolved, group, ""
}

// subcommand returns the command in a group that has this name or alias, or nil.
func subcommand(group *kong.Node, word string) *kong.Node {
	for _, command := range group.Children {
		if word == command.Name || word != "" && word == Alias(command.Tag) {
			return command
		}
	}
	return nil
}

// addAliases appends its other name to the help of each command that has one.
func addAliases(group *kong.Node) {
	for _, command := range group.Children {
		if alias := Alias(command.Tag); alias != "" {
			command.Help += " Alias: " + alias + "."
		}

		addAliases(command)
	}
}

// nearMisses maps each command to the words that users of other storage systems would type for it. Commas separate the
// entries.
func nearMisses() map[string]string {
	return map[string]string{
		"status":                "health,info,state,cluster status,cluster health,cluster show,cluster info",
		"status --all":          "alert,alerts,alarms,warnings",
		"event list":            "log,logs,history,error-reports",
		"certificate show":      "cert,certs,tls,ssl",
		"cluster upgrade check": "update,upgrade,cluster update",
		"--version":             "version",
		"top":                   "iostat,stats,perf,pool iostat",
		"task list":             "rebuild,resilver,jobs,progress",
		"node list":             "mon,quorum,members",
		"node token":            "node add,node create,cluster add",
		"node maintenance":      "maintenance",
		"leader transfer":       "primary,secondary,failover,switchover",
		"disk list":             "smart,device,devices,drives,physical-storage",
		"pool list":             "df,capacity,space,osd,zpool,storage-pool",
		"pool replace":          "replace,disk replace",
		"pool add":              "disk add",
		"volume list":           "list,ls,rbd,image,resource,resource-definition,volume-definition",
		"volume create":         "create",
		"volume resize":         "resize",
		"volume scrub":          "scrub,verify,pool scrub,volume verify",
		"snapshot create":       "volume snapshot",
		"snapshot rollback":     "rollback,volume rollback,snapshot revert",
		"clone create":          "volume clone,snapshot clone",
		"backup restore":        "restore",
		"lun list":              "iscsi,target",
		"lun export":            "export,volume export,lun create",
		"lun map":               "map,volume map",
		"share list":            "nfs",
		"notify add":            "email,mail,smtp,notification,notifications",
	}
}

// suggestion returns the command that the user probably meant by an unknown subcommand of a group. It returns "" if it
// has no suggestion. Typing errors are left to kong.
func suggestion(group *kong.Node, word string) string {
	for command, typed := range nearMisses() {
		if slices.Contains(strings.Split(typed, ","), strings.TrimSpace(group.Path()+" "+word)) {
			return "pmsapp " + command
		}
	}
	for _, synonyms := range []string{"list ls", "show list info status get describe", "create add new",
		"delete remove rm destroy", "resize grow extend expand", "set modify edit"} {
		if verbs := strings.Fields(synonyms); slices.Contains(verbs, word) {
			for _, verb := range verbs {
				if command := subcommand(group, verb); command != nil {
					return command.FullPath()
				}
			}
		}
	}
	return ""
}
