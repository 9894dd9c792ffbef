# shellcheck shell=sh
# include common.sh

# include secrets.sh

# include linux_timers.sh

# include iscsid_conf.sh

# include open_iscsi.sh

# include linux_disk.sh

# include xcpng_pool.sh

# on_lun runs a command of xe with the LUN's device-config.
on_lun() {
  set -- "$@" type=lvmoiscsi device-config:target="$ADDRESSES" device-config:port="$PORT" \
    device-config:targetIQN="$TARGET" device-config:SCSIid="$SCSI_ID"
  [ -z "$CHAP_USER" ] || set -- "$@" device-config:chapuser="$CHAP_USER" device-config:chappassword="$SECRET"
  [ -z "$MUTUAL_USER" ] ||
    set -- "$@" device-config:incoming_chapuser="$MUTUAL_USER" device-config:incoming_chappassword="$MUTUAL_SECRET"
  xe "$@"
}

# "xe sr-create" wipes whatever is on a LUN, and "xe sr-probe" sees only SRs. So this function reads the first 8 MiB,
# where partition tables and file systems begin. It sets content to blank, used or unknown.
read_content() {
  content=unknown opened=
  udevadm settle
  for PATH_PORTAL in $PORTALS; do
    if has_session; then
      record --rescan >/dev/null
    else
      add_record
      if log_in; then opened="$opened $PATH_PORTAL"; fi
    fi
  done
  disk=/dev/disk/by-scsid/$SCSI_ID
  if await_disk; then
    udevadm settle
    set +f
    for path in "$disk"/sd*; do # only the path to the serving node answers reads
      status=0
      timeout 60 cmp -s -n 8388608 "$path" /dev/zero || status=$?
      case $status in
        0) content=blank ;;
        1) content=used && break ;;
      esac
    done
    set -f
  fi
  [ -z "$opened" ] || multipath -f "$SCSI_ID" >/dev/null 2>&1 || true
  for PATH_PORTAL in $opened; do
    record --logout >/dev/null
    record -o delete # it has the CHAP secret, and the storage manager makes its own
  done
  udevadm settle
}

create_sr() {
  read_secrets
  found=$(on_lun sr-probe host-uuid="$THIS_HOST") ||
    fail "LUN $LUN of $TARGET cannot be reached. 'pmsapp event list' shows refused logins"
  case $found in
    *'<UUID>'*) fail "$NAME has an SR that this pool does not know. Nothing was written to it." \
      "The manual's page XCPNG says how to attach it" ;;
  esac
  read_content
  case $content in
    blank) sr=$(on_lun sr-create shared=true content-type=user name-label="$NAME") ;;
    used) fail "$NAME contains data, which a new SR would destroy: use a new volume" ;;
    *) fail "$NAME could not be read, so no SR was created: see 'pmsapp status', and run the script again" ;;
  esac
}

main() {
  if [ "$MULTIPATH" = yes ] && [ "$(xe host-param-get uuid="$THIS_HOST" param-name=multipathing)" != true ]; then
    fail "this LUN has a path to each node: enable multipathing on all hosts of the pool first"
  fi
  set_iscsi_timers
  set_command_timeout
  set_multipath
  wait_at_boot
  find_sr device-config:SCSIid="$SCSI_ID"
  if [ -z "$sr" ]; then
    stop_unless_coordinator
    create_sr
  else
    echo "A session that this host has already keeps its former timers until its next login."
  fi
  plug_sr
}

main
