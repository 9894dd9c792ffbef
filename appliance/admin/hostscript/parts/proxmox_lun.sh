# shellcheck shell=sh
# include common.sh

# include linux_timers.sh

# include iscsid_conf.sh

# include linux_disk.sh

# include proxmox_storage.sh

main() {
  if [ "$MULTIPATH" = yes ] && ! systemctl is-active --quiet multipathd; then
    fail "this LUN has a path to each node: install multipath-tools, and start multipathd first"
  fi
  set_iscsi_timers
  set_command_timeout
  set_multipath
  if [ "$MULTIPATH" = yes ]; then
    multipath -a "$SCSI_ID" >/dev/null || warn "multipath -a $SCSI_ID failed"
    multipathd reconfigure >/dev/null
  fi
  if has_storage iscsi "target $TARGET"; then
    echo "A session that this host has already keeps its former timers until its next login."
  else
    pvesm add iscsi "$NAME" --portal "${PORTALS%% *}" --target "$TARGET" --content none
  fi
  await_storage
  # The storage is active as soon as it has a session, even if this host may not see the LUN.
  await_disk || fail "LUN $LUN of $TARGET did not appear. Is the volume mapped to this host, whose name is in" \
    "/etc/iscsi/initiatorname.iscsi?"
  echo "$NAME is a storage of Proxmox. If the volume is new: Datacenter, Storage, Add, LVM. Choose LUN $LUN of this"
  echo "storage as the base, and tick \"Shared\"."
}

main
