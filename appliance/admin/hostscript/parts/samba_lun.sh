# shellcheck shell=sh
# include linux_connect.sh

# The place is the same in each guest and for each volume, because the configuration on the volume names it.
root=/srv/files
server=$root/server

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

install_packages() {
  missing=
  for package; do
    [ "$(dpkg-query -W -f '${db:Status-Status}' "$package" 2>/dev/null)" = installed ] || missing="$missing $package"
  done
  [ -n "$missing" ] || return 0

  apt-get update </dev/null || warn "apt's lists of packages may be out of date"
  # shellcheck disable=SC2086 # These are several words.
  DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends $missing </dev/null ||
    fail "apt could not install$missing"
}

# include samba_volume.sh

# include samba_server.sh

main() {
  umask 022
  PATH=$PATH:/usr/sbin # After "su" without a dash, root lacks it.
  [ "$(id -u)" = 0 ] || fail "run the script as root"
  command -v apt-get >/dev/null || fail "this script is for Debian 13"
  refuse_other_samba
  refuse_other_volume

  install_packages open-iscsi xfsprogs attr
  refuse_other_initiator
  connect
  mount_volume
  [ -e "$server/smb.conf" ] || create_server
  refuse_same_accounts

  install_packages samba libnss-extrausers avahi-daemon wsdd2
  put_file /usr/local/sbin/pmsapp-people 755 <<'END_OF_FILE'
# include samba_people.sh
END_OF_FILE
  start_server
  sync

  echo "To add a person: pmsapp-people add NAME --quota 50G"
}

main
