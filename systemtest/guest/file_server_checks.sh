#!/bin/bash
# These are the steps of TestGuestServesAnOfficeBySMB that run in the guest. The arguments name a function. It goes on
# after a failure, so that one run reports all of them.
# shellcheck disable=SC2317 # The functions are called by their names.
cd /root || exit 1
failed=0

report() {
	printf 'FAILED: %s\n' "$*"
	failed=1
}

# works COMMAND wants a command to succeed, and no error from smbclient, whose status tells only of its last command.
works() {
	if ! said=$("$@" 2>&1) || [[ $said == *NT_STATUS* ]]; then report "expected $* to work, got: $said"; fi
}

# prints PATTERN COMMAND wants a command's output to match a regular expression.
prints() {
	said=$("${@:2}" 2>&1)
	[[ $said =~ $1 ]] || report "expected $1 from ${*:2}, got: $said"
}

# refused PATTERN COMMAND also wants the command to fail.
refused() {
	if said=$("${@:2}" 2>&1) || [[ ! $said =~ $1 ]]; then report "expected ${*:2} to fail with $1, got: $said"; fi
}

# smb PERSON SHARE COMMANDS runs smbclient. Its own configuration must not lie on the volume.
smb() { smbclient -s /dev/null "//127.0.0.1/$2" -U "$1%${password:-secret of ${1,,}}" -t "${patience:-60}" -c "$3"; }

# has PERSON SHARE FILE ORIGINAL compares a file on the server with a local one.
has() {
	rm -f got
	works smb "$1" "$2" "get \"$3\" got"
	works cmp got "$4"
}

people() { pmsapp-people "$@" <<<"${password:-secret of ${2:-}}"; }

# acls PERSON ARGUMENTS runs smbcacls in the common folder.
acls() { smbcacls -s /dev/null //127.0.0.1/common -U "$1%secret of $1" "${@:2}"; }

# shellcheck source=/dev/null
. /host/file_server_office.sh

first_people() {
	head -c 3M /dev/urandom >large
	echo 'Dear Bob' >letter
	cp large letter /host

	works people add anna --quota 100M --time-machine 4M
	works people add bob --quota=5M
	works smb anna anna 'put letter; put large'
	has anna anna letter letter
}

bad_input() {
	cp /srv/files/server/passwd accounts
	for name in Anna -x a:b ../x 'a b' '' a. abcdefghijklmnopqrstu homes; do
		refused 'name' people add "$name" --quota 1G
	done
	refused 'is taken' people add anna --quota 1G
	refused 'of its own' people add root --quota 1G
	refused 'has the name' people add common --quota 1G
	refused 'has the name' people add guest1 --quota 1G
	for size in 5 0G 1.5G '1G 0' G 12345678T ''; do
		refused 'no size' people add carl --quota "$size"
	done
	refused 'give carl a quota' people add carl
	password=short refused 'at least 8' people add carl --quota 1G
	refused 'nobody has' people set smb-timemachine --password
	refused 'nobody has' people remove carl
	refused 'number of days' people empty-bins
	refused 'no part such as' people empty-bins 30 --size 20
	refused 'no option' people remove anna --reset
	password=$'$ANSIBLE_VAULT;1.1;AES256\n6162' refused 'decrypt it first' people set anna --password
	has anna anna letter letter
	works cmp accounts /srv/files/server/passwd
}

only_people_get_in() {
	password=wrong refused LOGON_FAILURE smb anna anna ls
	refused LOGON_FAILURE smb nobody common ls
	refused ACCESS_DENIED smbclient -s /dev/null //127.0.0.1/common -U% -c ls
	refused 'negotiat|No compatible' smbclient -s /dev/null //127.0.0.1/common -U 'anna%secret of anna' \
		--option='client min protocol=NT1' -m NT1 -c ls
	refused ACCESS_DENIED smb bob anna ls
	refused NOT_FOUND smb bob homes 'get letter got'
}

common_folder_has_acls() {
	works smb anna common 'mkdir plans; put letter plans/shared; put letter plans/private'
	works smb bob common 'put letter plans/shared; put letter plans/new; rename plans/new plans/answer'
	has anna common plans/answer letter

	works acls anna plans/private --set 'ACL:GUEST1\anna:ALLOWED/0/FULL'
	refused ACCESS_DENIED smb bob common 'get plans/private got'
	prints ACCESS_DENIED smb bob common 'rename plans/private plans/mine'
	has anna common plans/private letter

	# Nobody can lock the others out of what they did not create.
	refused ACCESS_DENIED acls bob / --set 'ACL:GUEST1\bob:ALLOWED/3/FULL'
	refused ACCESS_DENIED acls bob plans --set 'ACL:GUEST1\bob:ALLOWED/3/FULL'
}

bin_keeps_deleted_files() {
	works smb bob common 'del plans/shared'
	has bob common 'Recycle Bin/bob/plans/shared' letter

	works smb anna anna 'put letter draft; del draft; put letter draft; del draft'
	works systemctl start pmsapp-empty-bins.service
	has anna anna 'Recycle Bin/draft' letter

	works smb anna anna 'del "Recycle Bin/draft"'
	prints '^Copy #1 of draft$' ls '/srv/files/homes/anna/Recycle Bin'
}

quota_stops_only_its_person() {
	works smb bob bob 'put large'
	refused DISK_FULL smb bob common 'put large too-much'
	works smb anna common 'put large'

	works people set bob --quota 20M
	works smb bob common 'put large too-much'
	prints 'bob +yes +6[.0-9]*M of 20M +0 of 5M' people list
}

time_machine_has_a_limit() {
	works smb ANNA timemachine 'mkdir mac.sparsebundle; put large mac.sparsebundle/0'
	prints '4096 blocks of size 1024' smb anna timemachine ls
	refused DISK_FULL smb anna timemachine 'put large mac.sparsebundle/1'
	refused NOT_FOUND smb bob timemachine 'get mac.sparsebundle/0 got'
	works smb anna anna 'put letter after-backup'
}

removal_ends_access_and_keeps_files() {
	works people add carl --quota 1G
	{ echo 'put letter' && until [ -e removed ]; do sleep 0.5; done && echo 'put letter late'; } |
		smbclient -s /dev/null //127.0.0.1/carl -U 'carl%secret of carl' >session 2>&1 &
	timeout 60 sh -c 'until [ -s /srv/files/homes/carl/letter ]; do sleep 0.5; done'

	works people remove carl
	touch removed
	wait
	prints '^letter$' ls /srv/files/homes/carl
	refused ACCOUNT_DISABLED smb carl carl ls
	prints 'carl +no ' people list

	works people add dora --quota unlimited
	prints '^70003.70004$' id -u carl dora

	password='a new "one" \ ä' works people set carl --password
	password='a new "one" \ ä' has carl carl letter letter

	at_terminal() { script --quiet --return --command 'pmsapp-people set carl --password' /dev/null <<<"$1"$'\n'"$2"; }
	refused 'differ' at_terminal 'secret of carl' 'secret of karl'
	works at_terminal 'secret of carl' 'secret of carl'
	has carl carl letter letter
}

is_announced() {
	prints ';guest1\.local;' timeout 60 avahi-browse --parsable --terminate --resolve _smb._tcp
	prints 'adVN=timemachine' timeout 60 avahi-browse --parsable --terminate --resolve _adisk._tcp
	works systemctl is-active wsdd2
}

second_run_changes_nothing() {
	state() {
		find /etc /usr/local /srv/files/server -type f ! -name '*.tdb' ! -path '*/msg.sock/*' ! -name in-bins \
			-exec cksum {} + | sort
		systemctl show --property MainPID smbd avahi-daemon wsdd2
	}

	state >before
	works sh /host/setup.sh
	state >after
	works diff before after
}

# The last part of the copy begins when the leader has died.
copy() {
	head -c 40M /dev/urandom >film
	mkfifo stream
	{ head -c 24M film && until [ -e /host/died ]; do sleep 0.2; done && tail -c 16M film; } >stream &
	works smb anna anna 'put - film' <stream

	sync
	echo 1 >/proc/sys/vm/drop_caches
	has anna anna film film
}

# The mount command is the one of the manual.
file_comes_back_from_clone() {
	works mount -o nouuid "$1" /mnt
	works cp -a /mnt/homes/anna/letter /srv/files/homes/anna/
	works umount /mnt
	has anna anna letter letter
}

# XFS repeats refused writes of its metadata until there is space, so the client may give up before it gets an error.
full_pool_refuses_a_copy() {
	patience=15 refused NT_STATUS smb anna anna 'put film refused'
}

# is_same_server SID checks what first_people and the later steps have made.
is_same_server() {
	has anna anna large /host/large
	has bob bob large /host/large
	has anna common plans/private /host/letter
	refused ACCESS_DENIED smb bob common 'get plans/private got'
	prints '^anna$' stat -c %U /srv/files/common/large
	prints 'bob +yes .* of 20M' people list
	prints "GUEST1 is: $1" net getlocalsid
}

waits_without_the_volume() {
	refused 'inactive' systemctl is-active smbd
	refused 'inactive' systemctl is-active nmbd
	refused 'not mounted' people add erik --quota 1G
	refused 'not permitted' touch /srv/files/letter
	refused '/srv/files/server' timeout 60 smbd --foreground --debug-stdout

	disk=$(awk '$2 == "/srv/files" { print $1 }' /etc/fstab)
	prints '=infinity$' systemctl show --property JobRunningTimeoutUSec "$(systemd-escape --path "$disk").device"
}

bin_expires() {
	works systemctl is-active pmsapp-empty-bins.timer
	works smb anna anna 'mkdir old; put /host/letter old/letter'

	for days in 29 2; do
		prints 'Copy #1' ls '/srv/files/homes/anna/Recycle Bin'
		date --set "$days days" >/dev/null
		works systemctl start pmsapp-empty-bins.service
	done

	prints '^$' find /srv/files/homes /srv/files/common -path '*/Recycle Bin/*' -type f
	has anna anna large /host/large

	# The days begin when a folder is dragged into the bin, however old its files are.
	works smb anna anna 'rename old "Recycle Bin/old"'
	works systemctl start pmsapp-empty-bins.service
	has anna anna 'Recycle Bin/old/letter' /host/letter
}

"$@"
exit "$failed"
