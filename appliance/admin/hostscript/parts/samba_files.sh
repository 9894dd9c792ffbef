# shellcheck shell=sh
# shellcheck disable=SC2034 # Other parts use these variables.
# The place is the same in each guest and for each volume, because the configuration on the volume names it.
root=/srv/files
server=$root/server
# These are on the guest's own disk, so a rollback of the volume does not change them.
programs=/usr/local/lib/pmsapp-people
guest_state=/var/lib/pmsapp-people

# put_file FILE MODE saves its input. A full disk or a crash leaves the old file or the new one.
put_file() {
  mkdir -p "${1%/*}"
  cat >"$1.pmsapp"
  chmod "$2" "$1.pmsapp"
  sync "$1.pmsapp"
  mv "$1.pmsapp" "$1"
}

# edit_file FILE EXPRESSION changes a file with sed.
edit_file() {
  text=$(sed -E "$2" "$1")
  printf '%s\n' "$text" | put_file "$1" 644
}

present_name() {
  testparm --suppress-prompt --parameter-name 'netbios name' 2>/dev/null | awk '{ print tolower($1) }'
}

# acl_of_root CONTROL ENTRIES prints a security descriptor (MS-DTYP 2.4.6) in version 1 of Samba's attribute, because
# the tool that writes these comes with a domain controller. The owner is root, and the group that of all people.
all_people=01020000000000160200000070110100 # S-1-22-2-70000
acl_of_root() {
  unix_root=01020000000000160100000000000000 # S-1-22-1-0
  echo "0x01000100000002000100${1}1c0000002c000000000000003c000000$unix_root$all_people$2"
}

# Samba would give everybody full control of the common folder, so that anyone could lock all others out. This ACL lets
# all people change files, and only the creator of a file or folder its permissions.
common_acl() {
  creator=010100000000000300000000 # S-1-3-0
  two_entries=0200340002000000 modify=00031800bf011300 inherit_full_control=000b1400ff011f00
  acl_of_root "$1" "$two_entries$modify$all_people$inherit_full_control$creator"
}

# Only with DACL_AUTO_INHERITED does Samba mark the entries of new files as inherited, so that they follow their folder.
set_common_acl() {
  protected_and_auto_inherited=0494
  setfattr --name security.NTACL --value "$(common_acl $protected_and_auto_inherited)" "$root/common"
}

reset_common() {
  chown 0:70000 "$root/common"
  chmod 2770 "$root/common"
  set_common_acl
}
