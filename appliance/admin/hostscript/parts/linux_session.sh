# shellcheck shell=sh
# is_logged_in TARGET PORTAL counts a session that was redirected, or that iscsid is restoring, but no first login that
# is still under way.
is_logged_in() {
  iscsiadm -m session -P 1 2>/dev/null | awk -v target="$1" '
    $1 == "Target:" { ours = $2 == target }
    /Persistent Portal:/ { split($3, portal, ",") }
    /Session State: (LOGGED_IN|REOPEN)/ && ours { print portal[1] }' | grep -qxF "$2"
}
