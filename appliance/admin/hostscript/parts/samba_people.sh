#!/bin/sh
# Manages the people of this file server.
# include common.sh

# include samba_files.sh

accounts=${server:?}/passwd
group=70000
export LC_ALL=C PATH="$PATH:/usr/sbin"

# include samba_accounts.sh

# include samba_folders.sh

# include samba_start.sh

usage() {
  cat <<'END_OF_TEXT'
Usage:
  pmsapp-people add NAME --quota SIZE [--time-machine SIZE]
  pmsapp-people set NAME [--password] [--quota SIZE] [--time-machine SIZE]
  pmsapp-people remove NAME       ends the person's access; the files stay, and a new password gives it back
  pmsapp-people list
  pmsapp-people own NAME|common FOLDER [--from NAME] [--reset]
  pmsapp-people empty-bins DAYS [--size PERCENT]

SIZE is a number with M, G or T, as in 50G, or "unlimited". The quota counts the person's files in all folders and
recycle bins. Time Machine has its own limit, at first as high as the quota. Without a terminal, standard input must
have the password and nothing else.

"own" hands a folder with all its contents to a person, or to "common", which has no quota. Copied files get the
permissions of the folder above them. Those that not everybody could read stay restricted, and files that people have
saved keep their permissions. A person who gets files has full control of them. Links are not followed.
  --from NAME   takes only this person's files. Without it, "own" for all of /srv/files/common takes only copied files.
  --reset       drops all restrictions, so that everything has the permissions of the folder above.
A folder in the home folder of a removed person is first moved to the new owner's share.

"empty-bins" deletes what has been in the recycle bins for longer than DAYS. With --size, it also deletes an owner's
oldest files there while they take more than that part of the quota, or of the volume if there is no quota. The last
day's files always stay. To change the server's 30 days and 20%: systemctl edit pmsapp-empty-bins.service
END_OF_TEXT
}

# limit_of SIZE prints a size as xfs_quota takes it.
limit_of() {
  case $1 in
    unlimited) echo 0 ;;
    0* | [!0-9]* | *[!0-9]*? | ????????* | *[!MGTmgt] | '') fail "\"$1\" is no size such as 50G, or unlimited" ;;
    *) echo "$1" ;;
  esac
}

percent_of() {
  case $1 in
    [1-9]% | [1-9][0-9]% | 100%) echo "${1%?}" ;;
    *) fail "\"$1\" is no part such as 20%" ;;
  esac
}

read_options() {
  quota='' time_machine='' wants_password=no former='' wants_reset='' bin_size=''
  while [ $# -gt 0 ]; do
    case $verb:$1 in
      add:--password | set:--password) wants_password=yes ;;
      add:--quota=* | set:--quota=*) quota=$(limit_of "${1#*=}") ;;
      add:--quota | set:--quota) quota=$(limit_of "${2:-}") && shift || exit 1 ;;
      add:--time-machine=* | set:--time-machine=*) time_machine=$(limit_of "${1#*=}") ;;
      add:--time-machine | set:--time-machine) time_machine=$(limit_of "${2:-}") && shift || exit 1 ;;
      own:--reset) wants_reset=yes ;;
      own:--from) former=$(id_of "${2:-}") && shift || exit 1 ;;
      empty-bins:--size) bin_size=$(percent_of "${2:-}") && shift || exit 1 ;;
      *) fail "$verb has no option $1: see pmsapp-people --help" ;;
    esac
    shift
  done
}

read_password() {
  if [ -t 0 ]; then
    flock --unlock 9 # Samba must be able to start while nobody answers.
    trap 'stty echo' EXIT
    trap 'exit 1' INT TERM
    stty -echo
    printf 'New password of %s: ' "$name" >&2
    IFS= read -r password
    printf '\nOnce more: ' >&2
    IFS= read -r repeated
    echo >&2
    [ "$password" = "$repeated" ] || fail "the two passwords differ"
    password=$(printf '%s\n' "$password" | run_perl samba_password.pl)

    flock 9
    settle_accounts
  else
    password=$(run_perl samba_password.pl)
  fi

  [ "${#password}" -ge 8 ] || fail "a password needs at least 8 characters"
  [ "${#password}" -le 127 ] || fail "a password has at most 127 characters"
}

# find_id NAME prints nothing for a name that no person has.
find_id() {
  person=$1 awk -F : -v first="$group" '$1 == ENVIRON["person"] && $3 > first { print $3 }' "$accounts"
}

id_of() { find_id "$1" | grep . || fail "nobody has the name \"$1\": see pmsapp-people list"; }

refuse_unusable_name() {
  case $name in
    '' | [!a-z]* | *[!a-z0-9._-]* | *. | ?????????????????????*)
      fail "a name has up to 20 small letters, digits and . _ -, begins with a letter, and does not end with a dot" ;;
    global | homes | printers | everyone | administrators | guests | none | system | network)
      fail "Samba or Windows gives the name $name a meaning: choose another one" ;;
  esac

  [ -z "$(find_id "$name")" ] ||
    fail "the name $name is taken. If this is the same person: pmsapp-people set $name --password"
  if getent passwd "$name" >/dev/null || getent group "$name" >/dev/null; then
    fail "this guest has an account or a group $name of its own: choose another name"
  fi

  if { echo "[$(present_name)]" && testparm --suppress-prompt 2>/dev/null; } | grep -qixF "[$name]"; then
    fail "the server or one of its shares has the name $name: choose another one"
  fi
}

set_limits() {
  [ -z "$quota" ] || xfs_quota -x -c "limit -u bhard=$quota $id" "${root:?}"
  [ -z "$time_machine" ] || xfs_quota -x -c "limit -p bhard=$time_machine $id" "$root"
}

# The last part of a new account's SID is its user id, so that no SID is given twice either.
set_password() {
  publish_names
  if pdbedit --user "$name" >/dev/null 2>&1; then
    printf '%s\n%s\n' "$password" "$password" | smbpasswd -s "$name" >/dev/null
  else
    printf '%s\n%s\n' "$password" "$password" |
      pdbedit --create --password-from-stdin --user "$name" -U "$id" >/dev/null
  fi
  smbpasswd -e "$name" >/dev/null
}

# The password comes last: an interrupted command leaves nobody who can log in without a quota.
add_person() {
  [ -n "$quota" ] || fail "give $name a quota, as in --quota 50G, or --quota unlimited"
  refuse_unusable_name
  read_password
  [ ! -t 0 ] || refuse_unusable_name

  id=$(next_id)

  # The home in the account is none, so that nobody gets into the guest with a key for SSH in the home folder.
  { cat "$accounts" && echo "$name:*:$id:$group::/nonexistent:/usr/sbin/nologin"; } >"$accounts.new"
  sync "$accounts.new"

  make_folders "$name" "$id"
  chown "$id:$group" "$root/homes/$name"
  chmod 700 "$root/homes/$name"
  time_machine=${time_machine:-$quota}
  set_limits

  mv "$accounts.new" "$accounts"
  make_bins
  set_password
  record_changes
  echo "$name can log in."
}

change_person() {
  [ "$wants_password$quota$time_machine" != no ] || fail "give --password, --quota or --time-machine"
  id=$(id_of "$name")
  [ "$wants_password" = no ] || read_password

  set_limits
  [ "$wants_password" = no ] || set_password
  record_changes
  [ "$wants_password" = no ] || echo "$name can log in with the new password."
}

# Samba checks the account only at a login, so the person's sessions are ended, too.
remove_person() {
  id=$(id_of "$name")
  smbpasswd -d "$name" >/dev/null

  sessions=$(smbstatus --processes --numeric)
  for pid in $(echo "$sessions" | awk -v id="$id" '$2 == id { print $1 }'); do
    kill "$pid" 2>/dev/null || true # The session may have ended meanwhile.
  done

  record_changes
  echo "$name has no access any more. The files stay in $root/homes/$name."
}

list_people() {
  {
    pdbedit --list --smbpasswd-style | awk -F : '$5 !~ /D/ { print "access", $2, "yes" }'
    xfs_quota -x -c 'report -u -b -h -n -N' "$root" | sed 's/^#/files /'
    xfs_quota -x -c 'report -p -b -h -n -N' "$root" | sed 's/^#/backups /'
    awk -F : -v first="$group" '$3 > first { print "person", $3, $1 }' "$accounts"
  } | awk '
    function use(kind) { return (kind, $2) in fact ? fact[kind, $2] : "0 of unlimited" }
    BEGIN { row = "%-20s  %-6s  %-20s  %s\n"; printf row, "NAME", "ACCESS", "FILES", "TIME MACHINE" }
    $1 != "person" { fact[$1, $2] = $3 " of " ($5 == 0 ? "unlimited" : $5); next }
    { printf row, $3, ("access", $2) in fact ? "yes" : "no", use("files"), use("backups") }'
}

main() {
  case " $* " in '  ' | ' help ' | *' --help '* | *' -h '*) usage && return ;; esac
  [ "$(id -u)" = 0 ] || fail "run this command as root"
  mountpoint -q "$root" || fail "the volume is not mounted at $root: see 'systemctl status srv-files.mount'"

  umask 022
  exec 9>/run/pmsapp-people.lock
  flock 9

  verb=$1 name=${2:-}
  shift $(($# < 2 ? 1 : 2))
  if [ "$verb" = own ]; then
    [ $# -gt 0 ] || fail "name the new owner and a folder, as in: pmsapp-people own common $root/common"
    folder=$1
    shift
  fi
  read_options "$@"

  case $verb in add | set | remove | list | own | keep-accounts) settle_accounts ;; esac
  case $verb in
    add) add_person ;;
    set) change_person ;;
    remove) remove_person ;;
    list) list_people ;;
    own) own_folder "$name" "$folder" "$former" "$wants_reset" ;;
    empty-bins) empty_bins "$name" "$bin_size" ;;
    # These are for systemd.
    before-start) before_start "$name" ;;
    update) update_volume "$name" ;;
    keep-accounts) record_changes ;;
    *) fail "this is no command: see pmsapp-people --help" ;;
  esac
}

main "$@"
