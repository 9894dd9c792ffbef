# shellcheck shell=bash
# These steps of file_server_checks.sh replay what Explorer, Finder, Office and an office's admin do.
bins='/srv/files/common/Recycle Bin'
everybody=S-1-22-2-70000 full=0x1f01ff modify=0x1301bf read=0x1200a9

sid() { pdbedit --list --verbose "$1" | awk '/^User SID/ { print $3 }'; }

# allow PERSON PATH SID:MASK... replaces an ACL, and leaves those of a folder's files alone.
allow() {
	local entry list=''
	for entry in "${@:3}"; do list+=",ACL:${entry%:*}:0/3/${entry#*:}"; done
	works acls "$1" "$2" --numeric --set "${list#,}"
}

cannot_read() { refused 'ACCESS_DENIED|NOT_FOUND' smb "$1" common "get \"$2\" got"; }

# The first start may only join a run that the timer has begun earlier.
tidy_bins() { for _ in 1 2; do works systemctl start pmsapp-empty-bins.service; done; }

# later TIME has the server tidy its bins as it would after that time. Other steps need the clock to be right.
later() {
	tidy_bins
	date --set "$1" >/dev/null
	tidy_bins
	date --set "$1 ago" >/dev/null
}

kib_of() { xfs_quota -x -c 'report -u -b -N' /srv/files | awk -v name="$1" '$1 == name { print $2 }'; }

# The server has files, a restricted folder, a deleted file and settings of its admin when the new script comes.
use_former_release() {
	echo 'Dear Bob' >letter
	works people add olga --quota 8M
	works people add paul --quota 8M
	works smb olga common 'mkdir older; put letter older/open; put letter older/deleted; mkdir closed'
	works smb olga common 'put letter closed/wages; mkdir "Recycle Bin"; put letter "Recycle Bin/mine"'
	allow olga closed "$(sid olga):$full"
	works smb paul common 'del older/deleted'

	settings='\n  server string = ours\n  recycle:exclude_dir = cache'
	sed -i "s/^  load printers = no/&$settings/; s/DS_Store$/&, *.bak/" /srv/files/server/smb.conf
	getfattr -R -d -m - /srv/files/common/{older,closed} >older-acls 2>/dev/null
	sync
}

upgrade_keeps_settings_files_and_acls() {
	works diff older-acls <(getfattr -R -d -m - /srv/files/common/{older,closed} 2>/dev/null)
	prints 'server string = ours' testparm --suppress-prompt
	prints 'DS_Store, \*\.bak' testparm --suppress-prompt
	prints 'exclude_dir = "Recycle Bin", [^=]*, cache' testparm --suppress-prompt
	has paul common older/open letter
	works cmp letter /srv/files/common/Folder\ named\ Recycle\ Bin*/mine

	later '2 minutes'
	has olga common 'Recycle Bin/olga (deleted by paul)/older/deleted' letter

	# The older file has an entry of its own for everybody, and only its folder has protected it.
	works smb olga common 'del closed/wages'
	cannot_read paul 'Recycle Bin/olga/closed/wages'
}

# The snapshot is from before the upgrade.
rollback_keeps_upgrade_and_accounts() {
	refused ACCOUNT_DISABLED smb paul common ls
	works smb olga common 'del older/open'
	has olga common 'Recycle Bin/olga/older/open' letter
}

# Excel and PowerPoint write a new file, rename both, and delete the former one. The others are Word, Access,
# LibreOffice, SQLite, and a Mac's programs.
saves_take_the_quota_of_one_copy() {
	local i saves="put sheet budget.xlsx; put letter ~\$budget.xlsx"
	works people add sara --quota 2M
	head -c 256K /dev/urandom >sheet

	for ((i = 0; i < $1; i++)); do
		saves+=$(printf '; put sheet A%07X; rename budget.xlsx B%07X.tmp' "$i" "$i")
		saves+=$(printf '; rename A%07X budget.xlsx; del B%07X.tmp' "$i" "$i")
	done
	patience=600 works smb sara common "$saves; del ~\$budget.xlsx"

	local folder=a.pages.sb-1a2b3c4d-AbCdEf
	saves="mkdir $folder; put letter $folder/a; deltree $folder"
	for i in '~WRL0001.tmp' a.laccdb '.~lock.a.odt#' a.db-journal .smbdeleteAAA1 .DS_Store Thumbs.db; do
		saves+="; put letter $i; del $i"
	done
	works smb sara sara "$saves"

	prints '^/srv/files/common/budget.xlsx$' find /srv/files/{common,homes} -type f -user sara
	prints '^2[5-9][0-9]$' kib_of sara
}

files_follow_their_folder() {
	works smb anna common 'mkdir templates; put letter templates/first'
	works acls anna templates --numeric --propagate-inheritance --modify "ACL:$everybody:0/3/$full"
	works smb anna common 'put letter templates/second'
	works acls anna templates --numeric --propagate-inheritance --modify "ACL:$everybody:0/3/$read"

	for file in first second new; do refused ACCESS_DENIED smb bob common "put large templates/$file"; done
	has bob common templates/first letter
}

restricted_files_stay_so_through_the_bin() {
	works smb anna common 'mkdir payroll; put letter payroll/earlier; put letter diary'
	allow anna payroll "$(sid anna):$full" "$(sid sara):$modify"
	allow anna diary "$(sid anna):$full"
	works smb anna common 'put letter payroll/wages; del diary'
	works smb sara common 'deltree payroll'

	cannot_read bob 'Recycle Bin/sara/payroll/earlier'
	cannot_read bob 'Recycle Bin/anna/diary'
	refused NO_SUCH_FILE smb bob common 'ls "Recycle Bin/anna/diary"'
	prints ACCESS_DENIED smb bob common 'mkdir "Recycle Bin/anna/payroll"'
	prints ACCESS_DENIED smb bob common 'rename "Recycle Bin/anna/diary" mine'
	prints ACCESS_DENIED smb bob common 'rename "Recycle Bin/anna" mine'
	prints ACCESS_DENIED smb bob common 'rename "Recycle Bin" mine'

	later '2 minutes'
	cannot_read bob 'Recycle Bin/anna (deleted by sara)/payroll/earlier'
	works smb sara common 'rename "Recycle Bin/anna (deleted by sara)/payroll" payroll'
	has sara common payroll/wages letter
	has anna common payroll/wages letter
	cannot_read bob payroll/wages
	cannot_read bob payroll/earlier
}

# This step empties all bins, so it comes before those that fill them.
bin_opens_no_restricted_folder() {
	works smb anna common 'mkdir dept; mkdir dept/board; put letter dept/board/minutes; mkdir audit'
	works smb bob common 'put letter audit/report'
	allow anna dept/board "$(sid anna):$full"
	allow anna audit "$(sid anna):$full"
	works smb anna common 'del audit/report'
	works smb bob common 'mkdir drafts; put letter drafts/a; del drafts/a; rename dept "Recycle Bin/bob/drafts/dept"'

	later '2 minutes'
	cannot_read bob 'Recycle Bin/anna (deleted by bob)/drafts/dept/board/minutes'
	cannot_read bob 'Recycle Bin/bob/drafts/dept/board/minutes'
	cannot_read bob 'Recycle Bin/bob (deleted by anna)/audit/report'
	has anna common 'Recycle Bin/anna/audit/report' letter

	works people empty-bins 0
	works smb bob common 'rename "Recycle Bin/bob/drafts/dept" dept'
	has anna common dept/board/minutes letter
	prints '^$' find "$bins" -type f
}

owner_reaches_what_others_delete() {
	works people add tina --quota 7M
	works smb tina common 'mkdir films; put large films/first; put large second'
	works smb anna common 'deltree films; del second'
	refused DISK_FULL smb tina tina 'put large'
	works smb tina tina 'del large; deltree "Recycle Bin"'

	later '2 minutes'
	works smb tina common 'rename "Recycle Bin/tina (deleted by anna)/films" films; del "Recycle Bin/anna/second"'
	has tina common films/first large
	cannot_read bob films/first
	allow tina films "$(sid tina):$full" "$everybody:$modify"
	has bob common films/first large
	works smb tina tina 'put large'

	# Nothing of hers is left in a bin.
	prints '^$' find "$bins" -type f -user tina
}

bin_has_a_size() {
	works people set tina --quota 20M
	works smb tina tina 'rename large older; del older'
	tidy_bins
	sleep 1
	works smb tina tina 'put large newer; del newer'
	later '23 hours'
	prints '^newer.older$' ls '/srv/files/homes/tina/Recycle Bin'

	later '25 hours'
	prints '^newer$' ls '/srv/files/homes/tina/Recycle Bin'
	has anna anna 'Recycle Bin/Copy #1 of draft' letter
}

bin_takes_a_name_like_its_own() {
	works smb bob bob 'put letter "Recycle Bin notes"; del "Recycle Bin notes"'
	has bob bob 'Recycle Bin/Recycle Bin notes' letter
	works smb bob bob 'del "Recycle Bin/Recycle Bin notes"'
	prints '^$' find /srv/files/homes/bob -name '*notes'
}

archive_of_a_mac_is_taken() {
	works smb anna common 'mkdir __MACOSX; put letter __MACOSX/._offer.pdf'
	has bob common __MACOSX/._offer.pdf letter
}

# cp -a does to the top folder what rsync -a does.
office_moves_in() {
	mkdir -p former/{Projects,Staff} former-home/Notes outside
	for file in former/Projects/{plan,final,by-anna} former/Staff/wages former-home/Notes/a outside/file; do
		cp letter "$file"
	done
	chmod 750 former/Staff
	chmod 444 former/Projects/final
	ln -s /root/outside former/Projects/link
	chown -hR 1000:1000 former former-home outside
	chown anna former/Projects/by-anna # rsync maps owners by their names.
	cp -a former/. /srv/files/common
	cp -a former-home/. /srv/files/homes/anna
	cp -a outside/file /srv/files/server/linked
	ln /srv/files/server/linked /srv/files/common/Projects/hard

	prints 'hard link elsewhere: 1.*restricted.*common/Staff' people own common /srv/files/common
	works smb bob common 'put large Projects/plan; put letter Projects/new; put letter top; del Projects/new; del top'
	works smb bob common 'put letter Projects/by-anna'
	refused ACCESS_DENIED smb bob common 'put large Projects/final'
	cannot_read bob Staff/wages
	prints '^1000.1000.1000$' stat -c %u outside outside/file /srv/files/server/linked
	prints '^anna.root$' stat -c %U /srv/files/common/{plans/private,Projects/plan}
	works smb bob common 'del Projects/plan'

	works people own anna /srv/files/common/Staff
	works smb anna common 'put letter Staff/wages'
	cannot_read bob Staff/wages
	works acls anna Staff --numeric --propagate-inheritance --add "ACL:$(sid bob):0/3/$read"
	has bob common Staff/wages letter

	works people own anna /srv/files/homes/anna
	works smb anna anna 'put letter Notes/a; put letter Notes/b'
	prints '^anna 700$' stat -c '%U %a' /srv/files/homes/anna

	refused 'symbolic link' people own anna /srv/files/common/Projects/link
	refused 'neither in' people own anna /srv/files/server
	refused 'neither in' people own anna /srv/files/homes
	refused 'keeps its owners' people own anna "$bins"
	refused 'still has access' people own anna /srv/files/homes/bob
	refused 'nobody has' people own zoe /srv/files/common
	rm /srv/files/server/linked
}

files_of_a_leaver_are_handed_over() {
	works people add leo --quota 5M
	works smb leo leo 'put letter notes; put letter scrap; del scrap'
	works smb leo common 'mkdir deals; put letter offer'
	allow leo deals "$(sid leo):$full" "$(sid sara):$read"
	works smb leo common 'put letter deals/first'
	works people remove leo

	works people own anna /srv/files/homes/leo
	works people own anna /srv/files/common --from leo
	has anna anna leo/notes letter
	works test -f '/srv/files/homes/leo/Recycle Bin/scrap'
	refused 'repeat the command for /srv/files/homes/anna/leo' people own anna /srv/files/homes/leo
	works smb anna common 'put letter deals/first; put letter deals/second'
	has sara common deals/second letter
	refused ACCESS_DENIED smb sara common 'put letter deals/first'
	cannot_read bob deals/first
	has bob common offer letter
	prints '^/srv/files/homes/leo$' find /srv/files/{common,homes} -user leo ! -path '*/Recycle Bin*'

	works people own common /srv/files/common/deals --reset
	works smb bob common 'put letter deals/first'
}

# This follows a failover and a rollback.
office_works_on() {
	works smb anna common 'put letter payroll/A1; rename payroll/wages payroll/B1.tmp; rename payroll/A1 payroll/wages'
	works smb anna common 'del payroll/B1.tmp; del payroll/wages'
	prints '^wages$' ls "$bins/anna/payroll"
	works smb anna common 'rename "Recycle Bin/anna/payroll/wages" payroll/wages'
	has anna common payroll/wages letter
	cannot_read bob payroll/wages
	refused ACCESS_DENIED smb bob common 'put large templates/first'
}

# One password is changed behind the back of pmsapp-people, as a person can do from Windows.
lock_attacker_out() {
	works people add erik --quota 3M
	works people remove sara
	password='a new secret' works people set tina --password
	works smbpasswd -s dora <<<$'his own secret\nhis own secret'
	echo "$(id -u erik) $(sid erik)" >/host/ids-of-erik
}

ended_access_stays_ended() {
	refused ACCOUNT_DISABLED smb sara common ls
	refused LOGON_FAILURE smb tina common ls
	refused LOGON_FAILURE smb dora common ls
	password='a new secret' works smb tina common ls
	password='his own secret' works smb dora common ls

	works smb erik erik 'put letter'
	works smb erik common 'put letter of-erik; del of-erik'
	works test -e "$bins/erik/of-erik"
	prints 'erik +yes .* of 3M +0 of 3M' people list
	ids_are_new franz
}

# ids_are_new NAME adds a person, who must get neither of the ids that erik has got.
ids_are_new() {
	works people add "$1" --quota 1M
	works smb "$1" "$1" ls
	refused '^$' grep -wF -e "$(id -u "$1")" -e "$(sid "$1")" /host/ids-of-erik
}

copy_serves_nobody() {
	refused 'is a copy of the file server "guest1"' sh /host/setup.sh
	refused 'is a copy' sh /host/setup.sh --name GUEST1
	refused '^$' grep /srv/files /etc/fstab /proc/mounts
	refused '^$' grep -i '^host-name=guest1' /etc/avahi/avahi-daemon.conf
	refused 'NT_STATUS' smb anna common ls
}
