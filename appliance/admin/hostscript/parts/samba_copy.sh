# shellcheck shell=sh
read_arguments() {
  own_name='' is_former_server_off=no
  case $#:${1:-} in
    0:) ;;
    1:--former-server-off) is_former_server_off=yes ;;
    2:--name) read_name "$2" ;;
    *) fail "the script takes either --former-server-off or --name NAME, or nothing" ;;
  esac
}

read_name() {
  own_name=$(printf '%s\n' "$1" | awk '{ print tolower($0) }')
  case $own_name in
    '' | [!a-z]* | *[!a-z0-9-]* | *- | ????????????????*)
      fail "a server's name has up to 15 letters, digits and dashes, begins with a letter, and does not end with a dash"
      ;;
  esac
}

# look_at FOLDER reads which volume the server in that folder has served last, and its names.
look_at() {
  served_id=$(cat "$1/volume-id" 2>/dev/null) || true
  stored_name=$(awk -F = '
    { $0 = tolower($0); gsub(/[ \t]/, "") }
    $1 == "netbiosname" { name = $2 }
    END { print name }' "$1/smb.conf" 2>/dev/null) || true
  has_server=no
  [ ! -e "$1/smb.conf" ] || has_server=yes

  if [ -n "$own_name" ] && grep -qs "^$own_name:" "$1/passwd"; then
    name_is_taken=yes
  fi
}

# A Samba that waits for its volume would start as soon as one is mounted at the usual place.
look_at_volume() {
  name_is_taken=no
  if mountpoint -q "${root:?}"; then
    look_at "${server:?}"
    return
  fi

  mkdir -p /run/pmsapp-volume
  umount /run/pmsapp-volume 2>/dev/null || true # An earlier run may have been interrupted.
  mount -o "${xfs_options:?}" "${disk:?}" /run/pmsapp-volume || fail "$NAME was not mounted: see 'dmesg'"
  look_at /run/pmsapp-volume/server
  umount /run/pmsapp-volume
}

# Only a server of release 0.8.0 has no id on its volume. Then the cluster's word decides.
is_copy() {
  [ "$has_server" = yes ] || return 1
  ! is_in_fstab || return 1

  case " $SCSI_ID $REPLACED_IDS " in *" ${served_id:-none} "*) return 1 ;; esac
  [ -n "$served_id" ] || [ "$IS_COPY" = yes ]
}

# A copy has the name and the passwords of the real server, so people would save their work in either of the two.
refuse_copy() {
  name_file=${guest_state:?}/name-of-$SCSI_ID
  look_at_volume
  [ "$name_is_taken" = no ] || fail "a person has the name $own_name: choose another one"

  if is_copy && [ "$is_former_server_off" = no ] && [ "${own_name:-$stored_name}" = "$stored_name" ]; then
    fail "$NAME is a copy of the file server \"$stored_name\", so nothing was started. To run it beside that server," \
      "give it another name: sh $0 --name NAME. If that server is off for good: sh $0 --former-server-off"
  fi

  [ -z "$own_name" ] || echo "$own_name" | put_file "$name_file" 644
}
