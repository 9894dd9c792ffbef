# shellcheck shell=sh
bins="${root:?}/common/Recycle Bin"

# each_person COMMAND runs a command with the name and the id of each person who was ever added.
each_person() {
  awk -F : -v first="${group:?}" '$3 > first { print $1, $3 }' "${accounts:?}" | while read -r person person_id; do
    "$1" "$person" "$person_id"
  done
}

run_perl() {
  program=$1
  shift
  perl -I "${programs:?}" "$programs/$program" "$@"
}

# People may list a bin, and take out what a file's own ACL allows. Only Samba's deletions put something in.
bin_acl() {
  one_entry=0200200001000000 list=00001800a9001200
  acl_of_root 0490 "$one_entry$list${all_people:?}"
}

windows_acl_of() {
  getfattr --absolute-names --encoding hex --name security.NTACL "$1" 2>/dev/null | sed -n 's/^security.NTACL=//p'
}

# make_bin FOLDER MODE gives the folder its name only when it has its ACL.
make_bin() {
  [ ! -d "$1" ] || return 0

  install -d -m "$2" -g "$group" "${server:?}/new-bin" &&
    setfattr --name security.NTACL --value "$(bin_acl)" "$server/new-bin" &&
    mv -T "$server/new-bin" "$1" && return 0
  warn "deleted files skip the recycle bin until $1 can be created"
}

make_bin_of() { make_bin "$bins/$1" 770; }

# A folder of this name that people have made, or that was copied in, is no bin, and must not be emptied.
make_bins() {
  if [ -L "$bins" ] || { [ -e "$bins" ] && [ "$(windows_acl_of "$bins")" != "$(bin_acl)" ]; }; then
    other="$root/common/Folder named Recycle Bin, $(date '+%F %H%M%S')"
    mv -T "$bins" "$other"
    echo "The server needs the name $bins, so what had that name is now $other."
  fi

  make_bin "$bins" 750
  if [ -d "$bins" ] && [ "$(stat -c %u:%g:%a "$bins")" != "0:$group:750" ]; then
    chown "0:$group" "$bins"
    chmod 00750 "$bins"
  fi

  each_person make_bin_of
}

# make_folders NAME ID leaves the folders alone that a person has already.
make_folders() {
  [ -d "$root/homes/$1" ] || install -d -m 700 -o "$2" -g "$group" "$root/homes/$1"
  [ -d "$root/timemachine/$1" ] || install -d -m 700 -o "$group" -g "$group" "$root/timemachine/$1"
  xfs_quota -x -c "project -s -d 0 -p $root/timemachine/$1 $2" "$root" >/dev/null
}

# A long walk through the files must not keep an admin from ending somebody's access.
let_other_commands_run() {
  exec 9>"/run/pmsapp-people-$1.lock"
  flock 9
}

# empty_bins DAYS PERCENT
empty_bins() {
  case $1 in '' | *[!0-9]* | 0?* | ??????*) fail "give a number of days, as in: pmsapp-people empty-bins 30" ;; esac
  make_bins
  let_other_commands_run bins

  {
    df --block-size=1K --output=size "$root" | awk 'NR == 2 { print 0, $1 }'
    xfs_quota -x -c 'report -u -b -n -N' "$root" | awk '$4 > 0 && $1 != "#0" { print substr($1, 2), $4 }'
  } | run_perl samba_bins.pl "$root" "$1" "$2"
}

# move_from_home moves the folder of somebody who has left to the share of its new owner.
move_from_home() {
  home=${folder#"$root/homes/"}
  home=${home%%/*}
  if pdbedit --list --smbpasswd-style | awk -F : '$5 !~ /D/ { print $1 }' | grep -qxF -- "$home"; then
    fail "$folder is in the home folder of $home, who still has access: remove $home, or move it yourself"
  fi

  moved=$share/${folder##*/}
  if [ -e "$moved" ] || [ -L "$moved" ]; then
    fail "$moved exists already. If an interrupted run has moved it there, repeat the command for $moved." \
      "Otherwise rename it first"
  fi

  mv -T "$folder" "$moved"
  each_person make_folders

  # A home folder has just been created again, and its bin is emptied only there.
  if [ -d "$folder" ] && [ -d "$moved/Recycle Bin" ]; then mv -T "$moved/Recycle Bin" "$folder/Recycle Bin"; fi

  echo "$folder is now $moved."
  folder=$moved
}

# A copy into the top folder of a share gives that the owner and the mode of the former server's folder.
repair_share() {
  if [ "$share" != "$root/common" ]; then
    setfattr --remove security.NTACL "$share" 2>/dev/null || true
    chown "$id:$group" "$share"
    chmod 00700 "$share"
    return
  fi

  case $(stat -c %u:%g:%a "$share"):$(windows_acl_of "$share") in
    "0:$group:"*77?:0x*) ;;
    *)
      setfattr --remove system.posix_acl_access "$share" 2>/dev/null || true
      setfattr --remove system.posix_acl_default "$share" 2>/dev/null || true
      reset_common
      ;;
  esac
  make_bins
}

# own_folder NAME FOLDER FORMER_ID RESET
own_folder() {
  name=$1 folder=$2
  id=0 share=$root/common
  if [ "$name" != common ]; then
    id=$(id_of "$name")
    share=$root/homes/$name
  fi

  [ -e "$folder" ] || fail "$folder does not exist"
  real=$(realpath -- "$folder")
  [ "$real" = "$(realpath --no-symlinks -- "$folder")" ] || fail "$folder leads through a symbolic link: name $real"
  folder=$real

  case $folder/ in
    "$bins"/*) fail "the recycle bin keeps its owners: take the files out of it first" ;;
    "$root/common"/*) share=$root/common ;;
    "$share"/*) ;;
    "$root/homes"/?*) move_from_home ;;
    *) fail "$folder is neither in $root/common nor in a home folder: copy it there first" ;;
  esac

  [ "$folder" != "$share" ] || repair_share
  let_other_commands_run own

  below=${folder#"$share"}
  run_perl samba_own.pl "$root" "$share" "${below#/}" "$id" "$3" "$4"
  sync --file-system "$root"
}
