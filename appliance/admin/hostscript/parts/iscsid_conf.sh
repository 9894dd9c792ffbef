# shellcheck shell=sh
# This host discovers its targets again and again, which resets their records to the values of iscsid.conf.
set_for_all_targets() {
  text=$(awk -F = -v key="$1" '{ name = $1; gsub(/[ \t]/, "", name) } name != key' /etc/iscsi/iscsid.conf)
  printf '%s\n%s = %s\n' "$text" "$1" "$2" >/etc/iscsi/iscsid.conf
  if iscsiadm -m node -T "$TARGET" >/dev/null 2>&1; then
    iscsiadm -m node -T "$TARGET" -o update -n "$1" -v "$2"
  fi
}

set_iscsi_timers() {
  set_for_all_targets node.session.timeo.replacement_timeout "$REPLACEMENT_TIMEOUT"
  set_connection_timers set_for_all_targets
}
