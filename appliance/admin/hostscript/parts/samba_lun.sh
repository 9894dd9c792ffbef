# shellcheck shell=sh
# include linux_connect.sh

# include samba_files.sh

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

# include samba_copy.sh

# include samba_server.sh

install_programs() {
  put_file /usr/local/sbin/pmsapp-people 755 <<'END_OF_PROGRAM'
# include samba_people.sh
END_OF_PROGRAM
  put_file "${programs:?}/SambaFiles.pm" 644 <<'END_OF_PROGRAM'
# include SambaFiles.pm
END_OF_PROGRAM
  put_file "$programs/SambaACL.pm" 644 <<'END_OF_PROGRAM'
# include SambaACL.pm
END_OF_PROGRAM
  put_file "$programs/samba_bins.pl" 644 <<'END_OF_PROGRAM'
# include samba_bins.pl
END_OF_PROGRAM
  put_file "$programs/samba_own.pl" 644 <<'END_OF_PROGRAM'
# include samba_own.pl
END_OF_PROGRAM
  put_file "$programs/samba_password.pl" 644 <<'END_OF_PROGRAM'
# include samba_password.pl
END_OF_PROGRAM
}

main() {
  umask 022
  PATH=$PATH:/usr/sbin:/usr/local/sbin # After "su" without a dash, root lacks these.
  read_arguments "$@"
  [ "$(id -u)" = 0 ] || fail "run the script as root"
  command -v apt-get >/dev/null || fail "this script is for Debian 13"
  refuse_other_samba
  refuse_other_volume

  install_packages open-iscsi xfsprogs attr
  refuse_other_initiator
  connect
  mountpoint -q "${root:?}" || format_if_blank
  refuse_copy
  mount_volume
  [ -e "${server:?}/smb.conf" ] || create_server
  refuse_same_accounts

  install_packages samba libnss-extrausers avahi-daemon wsdd2
  install_programs
  start_server
  sync

  echo "To add a person: pmsapp-people add NAME --quota 50G"
}

main "$@"
