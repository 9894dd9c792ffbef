package admin

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/appliance/cli/sitefile"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/nodes/tune"
)

// keyChanges has lines of the form KEYS | COMMAND. The command changes these keys of wholeSite. A list that must be
// complete has the key "entry". With a ! before the command, a file cannot take the change back.
const keyChanges = `
settings over_subscription | cluster space --over-subscription 7
settings trash | cluster space --trash gives-way
settings lock_days | user rules --lock-days 33
settings permanent_delete | user rules --permanent-delete operators
settings resync_limit | resync limit 100
settings leader_affinity | leader affinity on
settings second_factor | second-factor require on
settings traffic_encryption | encryption traffic off
settings guest_compression | encryption guest-compression on
settings cluster_name | cluster name Office
node room | node set node1 --room attic
repository removable | repository set nas --removable
repository verify_data | repository set nas --verify-data 17
repository limit download_limit | repository set nas --limit 5M --download-limit 6M
address-group addresses | address-group set lab pc1 192.0.2.99
address-group entry | address-group set lab pc3 192.0.2.9
address-group entry | address-group remove lab pc2
host iqns | host set esx1 --iqn iqn.2026-11.test:new
host addresses | host set esx1 --address any
host chap_user chap_secret_file | host set esx1 --chap-user esx1 --secrets-file $DIR/other
host chap_secret_file | host set esx2 --chap-user esx2 --secrets-file $DIR/other
host chap_user | host set esx2 --no-chap
host mutual_user mutual_secret_file | host set esx2 --mutual-user array --secrets-file $DIR/other
host paths | host set esx1 --paths nodes
host local_node | host set esx1 --local-node node1
volume note | volume set own --note none
volume labels | volume set own --label a=b
volume use | volume set mapped --use exclusive
volume server | volume set own --server leader
volume durability | volume set own --durability memory
export hosts | lun export own --change --host esx1 --only-hosts
export hosts | lun unmap named esx2
export read_only_hosts | lun export named --change --read-only-host esx1
export initiators | lun export named --add-initiator iqn.2026-11.test:more
export everybody | lun export named --change --everybody
export addresses | lun export own --change --address any
export read_only | lun export own --change --read-only
export paths | lun export own --change --paths nodes
export chap_user chap_secret_file | lun export own --change --chap-user pc --chap-secret-file $DIR/other
export entry | lun unexport own
map read_only | lun map mapped esx1 --change --read-only
map entry | lun map mapped esx2
map entry | lun unmap mapped esx1
share note labels | volume set docs --note x --label a=b
share durability | volume set docs --durability memory
share quotas | share quota docs 8M --user 1000
share owner mode | share set docs --owner 7:7 --mode 770
share-rule read_only | share export docs --client 192.0.2.0/24 --read-only
share-rule squash | share export docs --client 192.0.2.0/24 --squash none
share-rule secure | share export docs --client 192.0.2.0/24 --insecure
share-rule anon_uid anon_gid | share export docs --client 192.0.2.0/24 --anon-uid 0 --anon-gid 0
share-rule manage_gids | share export docs --client 192.0.2.0/24 --manage-gids
share-rule entry | share export docs --client 192.0.2.5 --squash none
schedule volumes | schedule set nightly --volumes own
schedule every | schedule set nightly --every 2d
schedule at zone | schedule set nightly --at 03:00 --zone Europe/Berlin
schedule keep_last keep_hourly keep_daily | schedule set nightly --keep-last 2 --keep-hourly 2 --keep-daily 2
schedule keep_weekly keep_monthly keep_yearly | schedule set nightly --keep-weekly 2 --keep-monthly 2 --keep-yearly 2
schedule lock_days | schedule set nightly --lock-days 1
schedule destinations | schedule set nightly --backup-to nas
schedule freeze | schedule set nightly --freeze
schedule paused | schedule pause nightly
receiver form | notify add chat $URL --change --type webhook --secret-file $DIR/other
receiver least weekly | notify add chat $URL --change --type slack --min-severity critical --weekly
receiver url url_file | notify add chat $URL/secret --change --type slack
receiver user secret_file | notify add chat $URL --change --type slack --user me --secret-file $DIR/other
heartbeat url_file | heartbeat set $URL/second
heartbeat entry | heartbeat remove
user role prefix | user set bob --role plugin --prefix bob-
volume size | ! volume resize own 32M
volume replicas | ! volume replica add own
share size | ! volume resize docs 32M
share replicas | ! volume replica add docs
volume use | ! volume set named --use shared
timeouts profile | ! tune profile proxmox
`

// keysWithoutTrial has the other keys, by the reason. TestExportStatesEachKey checks that an export has them.
var keysWithoutTrial = map[string]string{
	"no command changes it": `volume scratch, volume logical_block, share scratch, share use, map lun,
		virtual-address source, user password_file, repository passphrase_file`,
	"its trial is in package overrides": `virtual-address address, node home_address, ups name, ups user,
		ups password_file, ups feeds, ups wait, catalog-copies directory, catalog-copies url_file, catalog-copies ca`,
	"it needs another server, or a network": `settings nfs_port, repository address, repository node,
		repository key_id_file, repository secret_key_file, repository private_key_file, repository fingerprint,
		repository ca, repository lock_days, receiver to, receiver from, receiver token_url, receiver client_id,
		receiver refresh_token_file, receiver ca, heartbeat ca`,
	"it needs other disks":                "pool size, pool reserve, volume class, share class",
	"the leader serves all shares":        "share server",
	"only the plugin for Proxmox sets it": "address-group initiator",
}

func TestDiffReportsAChangeOfEachKeyAndApplyTakesItBack(t *testing.T) {
	t.Parallel()

	s := newWholeSite(t, 2)

	untried := sitefile.Keys()
	for _, keys := range keysWithoutTrial {
		for key := range strings.SplitSeq(keys, ",") {
			untried = without(untried, strings.TrimSpace(key))
		}
	}

	file := s.Run("site export")
	for line := range strings.Lines(timeoutChanges(s) + strings.TrimSpace(keyChanges)) {
		names, command, _ := strings.Cut(strings.TrimSpace(line), " | ")
		command, isLasting := strings.CutPrefix(s.expand(command), "! ")

		kind, keys, _ := strings.Cut(names, " ")
		for key := range strings.FieldsSeq(keys) {
			untried = without(untried, kind+" "+key)
		}

		if _, err := s.Try(command, "--yes"); err != nil {
			t.Errorf("expected the command to change %s, got %v", names, err)
			continue
		}

		plan, status := s.site("diff", file)
		if status != 3 || !strings.Contains(describePlan(plan), `"kind":"`+kind+`"`) {
			t.Errorf("expected diff to report %s after %s, got %d and %s", names, command, status, describePlan(plan))
		}

		plan, status = s.site("apply", file, "--yes")
		after := s.Run("site export")
		if diff := cmp.Diff(file, after); !isLasting && (status != 0 || diff != "") {
			t.Errorf("expected apply to take %s back, got %s and (-want +got):\n%s", command, describePlan(plan), diff)
		}
		file = after
	}

	if len(untried) > 0 {
		t.Errorf("expected each key in keyChanges or keysWithoutTrial, but these lack: %q", untried)
	}
}

func without(all []string, one string) []string {
	return slices.DeleteFunc(all, func(other string) bool { return other == one })
}

// timeoutChanges returns lines like those of keyChanges, which set each timeout to the value that it has by default.
func timeoutChanges(s fileSite) (lines string) {
	var shown struct {
		Timeouts []struct{ Name, Host, Value string }
	}
	s.Must(json.Unmarshal([]byte(s.Run("tune show --json")), &shown))

	for _, timeout := range shown.Timeouts {
		isTunable := slices.ContainsFunc(config.Tunable(), func(t config.Timeout) bool { return t.Key == timeout.Name })
		if !isTunable || timeout.Host != "" {
			continue
		}

		command := " | tune set " + timeout.Name + "=" + timeout.Value
		lines += "timeouts " + timeout.Name + command + "\n"
		if tune.PerHost(timeout.Name) {
			lines += "host-timeouts " + timeout.Name + command + " --host esx1\n"
		}
	}

	return lines
}
