package cli

import (
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
)

// unchangeable has the flags of the commands add and create that the command set beside them lacks, by the reason.
var unchangeable = map[string]string{
	"it steers only the creation, and is not stored": `
		backup:no-wait clone:over-subscribe home-address:proposed repository:as-of replica:over-subscribe
		share:over-subscribe share:for snapshot:scheduled token:out volume:over-subscribe volume:from volume:format
		volume:allow volume:force volume:dry-run clone:replace`,
	"notify add --change changes it": `
		notify:type notify:to notify:from notify:user notify:secret-file notify:token-url notify:client-id
		notify:refresh-token-file notify:ca notify:min-severity notify:weekly notify:change`,
	"a clone is a volume, and is changed like one": `
		clone:replicas clone:durability clone:class clone:note clone:label clone:initiator clone:host clone:address
		clone:lun clone:export`,
	"volume set changes it for shares, too": "share:durability",
	"resize changes it":                     "volume:size share:size",
	"the commands for replicas change it":   "volume:replicas volume:nodes share:replicas share:nodes",
	"lun export and lun map change it": `
		volume:initiator volume:host volume:address volume:own-target`,
	"share export and share quota change it":               "share:client share:quota",
	"user password changes it":                             "user:password-file",
	"token set changes it by --add-host and --remove-host": "token:host",
	"it says where the thing is, so another value is another thing": `
		backup:to pool:node replica:node replica:pool`,
	"a backup is never written again":                     "backup:name",
	"the hosts' partitions and file systems depend on it": "volume:block",
	"switched on later, it would let a deletion skip the trash": `
		volume:scratch clone:scratch`,
	"whoever has a copy of the token would get the new rights, so make a new one": "token:role token:prefix",
}

func TestEachFlagOfAnAddCanBeChangedOrHasAReason(t *testing.T) {
	var listed, found []string
	for _, flags := range unchangeable {
		listed = append(listed, strings.Fields(flags)...)
	}

	for _, add := range kong.Must(&grammar{}).Model.Leaves(true) {
		if add.Name != "add" && add.Name != "create" {
			continue
		}

		changeable := []string{"yes"}
		for _, sibling := range add.Parent.Children {
			for _, flag := range sibling.Flags {
				if sibling.Name == "set" {
					changeable = append(changeable, flag.Name)
				}
			}
		}

		for _, flag := range add.Flags {
			if !flag.Hidden && !slices.Contains(changeable, flag.Name) {
				found = append(found, add.Parent.Name+":"+flag.Name)
			}
		}
	}

	for _, flag := range found {
		if !slices.Contains(listed, flag) {
			t.Errorf("%s: want the same flag in the command set, or a reason in unchangeable", flag)
		}
	}
	for _, flag := range listed {
		if !slices.Contains(found, flag) {
			t.Errorf("%s can be changed, or is gone: want it out of unchangeable", flag)
		}
	}
}
