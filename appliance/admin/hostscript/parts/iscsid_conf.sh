# shellcheck shell=sh
set_for_our_target() {
  if iscsiadm -m node -T "$TARGET" >/dev/null 2>&1; then
    iscsiadm -m node -T "$TARGET" -o update -n "$1" -v "$2"
  fi
}

# This host discovers its targets again and again, which resets their records to the values of iscsid.conf.
set_for_all_targets() {
  text=$(awk -F = -v key="$1" '{ name = $1; gsub(/[ \t]/, "", name) } name != key' /etc/iscsi/iscsid.conf)
  printf '%s\n%s = %s\n' "$text" "$1" "$2" >/etc/iscsi/iscsid.conf
  set_for_our_target "$1" "$2"
}

# multipathd shortens a path's wait only after its first scan, and a scan that waits for a dead node blocks all other
# paths. In iscsid.conf the short wait would also hit disks with one path, so udev gives it to this target's sessions.
shorten_wait_of_paths() {
  set_for_our_target node.session.timeo.replacement_timeout "$RECOVERY_TIMEOUT"

  command="cd /sys%p/../../iscsi_session/* && grep -qxF $TARGET targetname && echo $RECOVERY_TIMEOUT >recovery_tmo"
  mkdir -p /etc/udev/rules.d
  cat >"$rule" <<END_OF_FILE
ACTION=="add", SUBSYSTEM=="scsi", ATTR{vendor}=="PMSAPP*", RUN+="/bin/sh -c '$command; true'"
END_OF_FILE
}

# set_command_timeout has to follow, because it has udev read and apply its rules.
set_iscsi_timers() {
  rule=/etc/udev/rules.d/61-pmsapp-$TARGET.rules
  if [ "$MULTIPATH" = yes ]; then
    shorten_wait_of_paths
  else
    rm -f "$rule"
    set_for_all_targets node.session.timeo.replacement_timeout "$REPLACEMENT_TIMEOUT"
  fi

  set_connection_timers set_for_all_targets
}
