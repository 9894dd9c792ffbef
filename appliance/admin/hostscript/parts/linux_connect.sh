# shellcheck shell=sh
# include common.sh

# include secrets.sh

# include linux_timers.sh

# include open_iscsi.sh

# include linux_session.sh

# include linux_disk.sh

# include linux_service.sh

# open-iscsi holds mounts and guests back while it tries, so its attempts have a limit. Our service goes on after them.
log_in_at_boot() {
  unit=open-iscsi
  if ! systemctl enable --quiet "$unit" 2>/dev/null; then
    unit=iscsi
    systemctl enable --quiet "$unit" || warn "enable the service that logs in at boot"
  fi

  # The unit has no limit of its own, and can hang after a successful login while the volume waits for a node.
  mkdir -p "/etc/systemd/system/$unit.service.d"
  printf '[Service]\nTimeoutStartSec=%s\n' "$BOOT_WAIT" >"/etc/systemd/system/$unit.service.d/10-pmsapp.conf"

  earlier='iscsid.service open-iscsi.service iscsi.service pmsapp-first-path@%i.service'
  run_at_boot pmsapp-login "$TARGET" "$earlier" 'Log in at %i' <<'END_OF_FILE'
# include linux_login.sh
END_OF_FILE
  [ "$MULTIPATH" = no ] || await_first_path_at_boot

  # A boot without records skips the unit, and then the shutdown does not log out. With a dead path, its start would
  # hold mounts back.
  [ "$has_all_paths" = no ] || systemctl start --no-block "$unit" || warn "the next shutdown may not log out"
}

# open-iscsi would wait for all paths, and so for a dead node. But it skips the logins that are under way. So one
# service begins them before it. Another holds the mounts back until one has succeeded, while open-iscsi logs in at
# other arrays.
await_first_path_at_boot() {
  early_service pmsapp-begin-login begin 30 <<END_OF_FILE
Description=Begin the logins at %i
Before=open-iscsi.service iscsi.service
END_OF_FILE
  early_service pmsapp-first-path first "$BOOT_WAIT" <<END_OF_FILE
Description=Wait for a path to %i
Wants=remote-fs-pre.target
After=pmsapp-begin-login@%i.service
Before=remote-fs-pre.target
END_OF_FILE
}

# early_service NAME GOAL SECONDS lets each boot run pmsapp-login as early as open-iscsi, which has no default
# dependencies either. Its input has further lines for the section [Unit].
early_service() {
  cat >"/etc/systemd/system/$1@.service" <<END_OF_FILE
[Unit]
$(cat)
DefaultDependencies=no
RequiresMountsFor=/usr/local/sbin
Wants=iscsid.service network-online.target
After=iscsid.service network-online.target
Conflicts=shutdown.target
Before=shutdown.target

[Service]
Type=oneshot
RemainAfterExit=yes
TimeoutStartSec=$3
ExecStart=/usr/local/sbin/pmsapp-login %i $2

[Install]
WantedBy=multi-user.target
END_OF_FILE
  if ! systemctl daemon-reload || ! systemctl enable --quiet "$1@$TARGET.service"; then
    warn "enable $1@$TARGET.service, or a boot may wait for a dead node, or not wait for the disk"
  fi
}

# A record at a portal that is gone, as after a failover to another site, would delay each boot by all its attempts.
forget_other_portals() {
  has_forgotten=no
  for PATH_PORTAL in $(iscsiadm -m node 2>/dev/null | awk -v target="$TARGET" '$2 == target { print $1 }'); do
    PATH_PORTAL=${PATH_PORTAL%,*}
    case " $PORTALS " in *" $PATH_PORTAL "*) continue ;; esac
    ! is_logged_in "$TARGET" "$PATH_PORTAL" || continue

    # iscsiadm deletes no record while its login is half done.
    record -o delete 2>/dev/null || set_record node.startup manual
    echo "This host no longer logs in at $PATH_PORTAL."
    has_forgotten=yes
  done

  if [ "$has_forgotten" = yes ] && is_boot_logging_in; then repeat_logins_of_boot; fi
}

is_boot_logging_in() { [ "$(systemctl is-active open-iscsi)" = activating ]; }

# The unit also serves other storage, so it must run again. A restart could log out of all targets, and a start that
# comes before the unit has failed would only join the run that is ending.
repeat_logins_of_boot() {
  echo "This boot was still waiting for logins, so open-iscsi starts again."
  systemctl kill open-iscsi || true
  for _ in 1 2 3 4 5 6 7 8 9 10; do
    is_boot_logging_in || break
    sleep 1
  done

  systemctl start --no-block open-iscsi || warn "other iSCSI disks may be missing: run 'systemctl start open-iscsi'"
}

connect() {
  command -v iscsiadm >/dev/null || fail "install open-iscsi (or iscsi-initiator-utils) first"
  if [ "$MULTIPATH" = yes ] && ! systemctl is-active --quiet multipathd; then
    fail "this LUN has a path to each node: install multipath-tools, and start multipathd first"
  fi
  read_secrets
  set_command_timeout
  set_multipath
  has_all_paths=yes
  for PATH_PORTAL in $PORTALS; do
    add_record
    set_connection_timers set_record
    if [ "$MULTIPATH" = no ]; then
      set_record node.session.timeo.replacement_timeout "$REPLACEMENT_TIMEOUT"
    else
      # multipathd sets this only after a path's first scan. A scan that waits for a dead node blocks all other paths.
      set_record node.session.timeo.replacement_timeout "$RECOVERY_TIMEOUT"
    fi
    if has_session; then
      echo "The session with $PATH_PORTAL keeps its former timers until its next login."
    else
      log_in || { warn "the login at $PATH_PORTAL failed" && has_all_paths=no; }
    fi
    if [ "$AT_BOOT" = yes ]; then
      set_record node.startup automatic
      set_record node.session.initial_login_retry_max "$LOGIN_RETRIES"
    fi
  done
  iscsiadm -m node -T "$TARGET" --rescan >/dev/null || true # a session that was there may lack a new LUN
  await_disk || fail "LUN $LUN of $TARGET did not appear. 'pmsapp event list' shows refused logins," \
    "and /etc/iscsi/initiatorname.iscsi has the name of this host"
  if [ "$MULTIPATH" = yes ]; then
    multipath -a "$SCSI_ID" >/dev/null || warn "multipath -a $SCSI_ID failed"
    multipathd reconfigure >/dev/null
    disk=/dev/disk/by-id/dm-uuid-mpath-$SCSI_ID
    await_disk || fail "multipathd does not take the disk: 'multipath -v3' says why"
  fi
  forget_other_portals
  [ "$AT_BOOT" = no ] || log_in_at_boot
  echo "$NAME is $disk."
}
