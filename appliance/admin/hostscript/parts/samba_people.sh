#!/bin/sh
# Manages the people of this file server. All that it stores lies on the volume.
# include common.sh

root=/srv/files
accounts=$root/server/passwd
group=70000
export LC_ALL=C PATH="$PATH:/usr/sbin"

usage() {
  cat <<'END_OF_TEXT'
Usage:
  pmsapp-people add NAME --quota SIZE [--time-machine SIZE]
  pmsapp-people set NAME [--password] [--quota SIZE] [--time-machine SIZE]
  pmsapp-people remove NAME       ends the person's access; the files stay, and a new password gives it back
  pmsapp-people list
  pmsapp-people empty-bins DAYS   deletes what has been in the recycle bins for longer

SIZE is a number with M, G or T, as in 50G, or "unlimited". The quota counts the person's files in all folders and
recycle bins. Time Machine has its own limit, at first as high as the quota. Without a terminal, the password is the
first line of standard input.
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

read_options() {
  quota='' time_machine='' wants_password=no
  while [ $# -gt 0 ]; do
    case $1 in
      --password) wants_password=yes ;;
      --quota=*) quota=$(limit_of "${1#*=}") ;;
      --quota) quota=$(limit_of "${2:-}") && shift || exit 1 ;;
      --time-machine=*) time_machine=$(limit_of "${1#*=}") ;;
      --time-machine) time_machine=$(limit_of "${2:-}") && shift || exit 1 ;;
      *) fail "there is no option $1: see pmsapp-people --help" ;;
    esac
    shift
  done
}

read_password() {
  if [ -t 0 ]; then
    trap 'stty echo' EXIT
    trap 'exit 1' INT TERM
    stty -echo
    printf 'New password of %s: ' "$name" >&2
    IFS= read -r password
    printf '\nOnce more: ' >&2
    IFS= read -r repeated
    echo >&2
    [ "$password" = "$repeated" ] || fail "the two passwords differ"
  else
    IFS= read -r password || true
    password=${password%"$(printf '\r')"} # The line may come from a file that was written on Windows.
  fi

  [ "${#password}" -ge 8 ] || fail "a password needs at least 8 characters"
  [ "${#password}" -le 127 ] || fail "a password has at most 127 characters"
}

# id_of_person prints nothing for a name that no person has.
id_of_person() {
  person=$name awk -F : -v first="$group" '$1 == ENVIRON["person"] && $3 > first { print $3 }' "$accounts"
}

find_person() {
  id=$(id_of_person)
  [ -n "$id" ] || fail "nobody has the name \"$name\": see pmsapp-people list"
}

refuse_unusable_name() {
  case $name in
    '' | [!a-z]* | *[!a-z0-9._-]* | *. | ?????????????????????*)
      fail "a name has up to 20 small letters, digits and . _ -, begins with a letter, and does not end with a dot" ;;
    global | homes | printers | everyone | administrators | guests | none | system | network)
      fail "Samba or Windows gives the name $name a meaning: choose another one" ;;
  esac

  [ -z "$(id_of_person)" ] ||
    fail "the name $name is taken. If this is the same person: pmsapp-people set $name --password"
  if getent passwd "$name" >/dev/null || getent group "$name" >/dev/null; then
    fail "this guest has an account or a group $name of its own: choose another name"
  fi

  server_name=$(testparm --suppress-prompt --parameter-name 'netbios name' 2>/dev/null)
  if { echo "[$server_name]" && testparm --suppress-prompt 2>/dev/null; } | grep -qixF "[$name]"; then
    fail "the server or one of its shares has the name $name: choose another one"
  fi
}

set_limits() {
  [ -z "$quota" ] || xfs_quota -x -c "limit -u bhard=$quota $id" "$root"
  [ -z "$time_machine" ] || xfs_quota -x -c "limit -p bhard=$time_machine $id" "$root"
}

set_password() {
  install -m 644 "$accounts" "$root/server/group" /var/lib/extrausers
  printf '%s\n%s\n' "$password" "$password" | smbpasswd -s -a "$name" >/dev/null
  smbpasswd -e "$name" >/dev/null
}

# No line ever leaves the accounts, so no id is given twice. The password comes last: an interrupted command leaves
# nobody who can log in without a quota.
add_person() {
  [ -n "$quota" ] || fail "give $name a quota, as in --quota 50G, or --quota unlimited"
  refuse_unusable_name
  read_password

  id=$(awk -F : '$3 > last { last = $3 } END { print last + 1 }' "$accounts")
  while getent passwd "$id" >/dev/null; do id=$((id + 1)); done

  # The home in the account is none, so that nobody gets into the guest with a key for SSH in the home folder.
  { cat "$accounts" && echo "$name:*:$id:$group::/nonexistent:/usr/sbin/nologin"; } >"$accounts.new"
  sync "$accounts.new"

  install -d -m 700 -o "$id" -g "$group" "$root/homes/$name"
  install -d -m 700 -o "$group" -g "$group" "$root/timemachine/$name"
  xfs_quota -x -c "project -s -p $root/timemachine/$name $id" "$root" >/dev/null
  time_machine=${time_machine:-$quota}
  set_limits

  mv "$accounts.new" "$accounts"
  set_password
  echo "$name can log in."
}

change_person() {
  [ "$wants_password$quota$time_machine" != no ] || fail "give --password, --quota or --time-machine"
  find_person
  [ "$wants_password" = no ] || read_password

  set_limits
  [ "$wants_password" = yes ] || return 0
  set_password
  echo "$name can log in with the new password."
}

# Samba checks the account only at a login, so the person's sessions are ended, too.
remove_person() {
  find_person
  smbpasswd -d "$name" >/dev/null

  sessions=$(smbstatus --processes --numeric)
  for pid in $(echo "$sessions" | awk -v id="$id" '$2 == id { print $1 }'); do
    kill "$pid" 2>/dev/null || true # The session may have ended meanwhile.
  done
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

# empty_bin FOLDER DAYS counts the days by ctime, which no client can set. Dragging a folder into the bin leaves the
# ctimes of its files alone, so each file gets a new one when it is first seen. A lost list only keeps files longer.
empty_bin() {
  home=${1%/*}
  seen=$root/server/private/bin-of-${home##*/}

  find "$1" -ignore_readdir_race ! -type d -printf '%i %p\0' | sort -z >"$present"
  { cat "$seen" 2>/dev/null || true; } | comm -z -13 - "$present" | cut -z -d ' ' -f 2- | xargs -0 -r touch -a -c -h

  # Samba may be about to fill a new folder.
  find "$1" -ignore_readdir_race -mindepth 1 \
    \( ! -type d ! -newerct "$2 days ago" -o -type d -empty -cmin +60 \) -delete
  cp "$present" "$seen" || warn "the files in $1 may stay longer"
}

empty_bins() {
  case $1 in '' | *[!0-9]* | 0?* | ??????*) fail "give a number of days, as in: pmsapp-people empty-bins 30" ;; esac

  present=$(mktemp)
  trap 'rm -f "$present"' EXIT

  find "$root/homes" -mindepth 2 -maxdepth 2 -type d -name 'Recycle Bin' | while IFS= read -r bin; do
    empty_bin "$bin" "$1"
  done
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
  read_options "$@"
  case $verb:$# in
    add:*) add_person ;;
    set:*) change_person ;;
    remove:0) remove_person ;;
    list:0) list_people ;;
    empty-bins:0) empty_bins "$name" ;;
    *) fail "this is no command: see pmsapp-people --help" ;;
  esac
  sync --file-system "$root"
}

main "$@"
