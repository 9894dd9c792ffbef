# shellcheck shell=sh
label=pmsapp-smb
# With wsync, new names are durable before a client hears of them. A boot waits for the volume without a limit.
xfs_options=uquota,pquota,wsync,noatime,nosuid,nodev
options=$xfs_options,_netdev,nofail,x-systemd.device-timeout=0,x-systemd.mount-timeout=0

# Two guests would destroy XFS, which does not notice a second mount. Only the cluster keeps the other one out.
refuse_other_initiator() {
  own=$(awk -F = '$1 == "InitiatorName" { print tolower($2) }' /etc/iscsi/initiatorname.iscsi)
  [ "$own" = "$SOLE_INITIATOR" ] ||
    fail "$NAME admits $SOLE_INITIATOR, and this guest is $own. To move the server here, switch the other guest" \
      "off, admit this one in its place, and print the script again. The manual's page OFFICE says how"
}

is_in_fstab() { grep -qF "$SCSI_ID ${root:?} " /etc/fstab; }

# A line of ours in /etc/fstab may be replaced while it is not mounted, because a restored volume is another disk.
refuse_other_volume() {
  other=$(awk -v at="${root:?}" -v ours="$options" '$1 !~ /^#/ && $2 == at && $4 != ours { print $1 }' /etc/fstab)
  [ -z "$other" ] || fail "/etc/fstab has $other at $root already"

  if mountpoint -q "$root"; then
    is_in_fstab || fail "another disk is mounted at $root: use a new guest for $NAME"
  elif [ -d "$root" ] && [ -n "$(ls -A "$root")" ]; then
    fail "$root has files, which the volume would hide: move them away"
  fi
}

# Partition tables and file systems begin in the first 8 MiB.
format_if_blank() {
  status=0
  timeout 60 cmp -s -n 8388608 "${disk:?}" /dev/zero || status=$?
  case $status in
    0) mkfs.xfs -q -K -L "$label" "$disk" ;;
    1) [ "$(blkid --probe --match-tag LABEL --output value "$disk")" = "$label" ] ||
      fail "$NAME contains data that is no file server of this script. Nothing was written to it: use a new volume" ;;
    *) fail "$NAME could not be read, so it was not formatted: see 'pmsapp status', and run the script again" ;;
  esac
}

mount_volume() {
  if ! mountpoint -q "$root"; then
    mkdir -p "$root"
    xfs_io -r -c 'chattr +i' "$root" || warn "root can write to $root while the volume is not mounted"
  fi

  table=$(awk -v at="$root" '$1 ~ /^#/ || $2 != at' /etc/fstab)
  printf '%s\n%s\n' "$table" "$disk $root xfs $options 0 0" | put_file /etc/fstab 644
  systemctl daemon-reload

  mountpoint -q "$root" || mount "$root" || fail "$NAME was not mounted: see 'dmesg' and 'pmsapp status'"
  xfs_growfs -d "$root" >/dev/null 2>&1 || warn "the file system has not grown to the size of $NAME"
}
