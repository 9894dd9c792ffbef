package cli

import (
	"cmp"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// aliasTag is the struct tag that gives a command or a flag a second name. The parser kong has its own tag `aliases`,
// but that has two drawbacks. It puts a command's alias into the path of the command, and it hides a flag's alias from
// the help and from checkTwice.
const aliasTag = "alias"

// formerTag is like aliasTag, for the name that a command or a flag had in earlier releases. Scripts still use it.
const formerTag = "former"

// Alias returns the second or former name of the command or the flag that has this tag, or "" if there is none.
func Alias(tag *kong.Tag) string {
	return cmp.Or(tag.Get(aliasTag), tag.Get(formerTag))
}

// resolveAliases returns args with the real names of commands and flags in place of their aliases. It stops at a word
// that stands where a subcommand is expected, but names no subcommand. The result unknown is then that word, and the
// result group is the parent command.
func resolveAliases(root *kong.Node, args []string) (resolved []string, group *kong.Node, unknown string) {
	resolved, group = slices.Clone(args), root
	flags := slices.Clone(root.Flags)
	for i := 0; i < len(args) && args[i] != "--"; i++ {
		word := args[i]
		if option, isFlag := strings.CutPrefix(word, "--"); isFlag {
			name, _, hasValue := strings.Cut(option, "=")
			if at := slices.IndexFunc(flags, func(f *kong.Flag) bool { return isNamed(f.Name, f.Tag, name) }); at >= 0 {
				resolved[i] = "--" + flags[at].Name + option[len(name):]
				if !hasValue && !flags[at].IsBool() {
					i++
				}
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

// isNamed reports whether word is the name or the alias of a command or a flag.
func isNamed(name string, tag *kong.Tag, word string) bool {
	return word == name || word != "" && word == Alias(tag)
}

// subcommand returns the command in a group that has this name or alias, or nil.
func subcommand(group *kong.Node, word string) *kong.Node {
	for _, command := range group.Children {
		if isNamed(command.Name, command.Tag, word) {
			return command
		}
	}
	return nil
}

// addAliases appends its other name to the help of each command and flag that has one.
func addAliases(group *kong.Node) {
	for _, command := range group.Children {
		command.Help += describeAlias(command.Tag, "")
		for _, f := range command.Flags {
			f.Help += describeAlias(f.Tag, "--")
		}

		addAliases(command)
	}
}

// describeAlias returns the end of the help of a command or a flag. It is empty if that has only one name.
func describeAlias(tag *kong.Tag, dashes string) string {
	alias := Alias(tag)
	if alias == "" {
		return ""
	}

	return " Alias: " + dashes + alias + "."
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
