#!/bin/sh
# Logs in at those portals of a target that open-iscsi has given up at this boot. A portal is left alone after its first
# session, which iscsid restores by itself, so an admin's logout holds. With "first" after the target, it ends as soon
# as there is one session. With "begin", it only begins the logins, which takes at most five seconds.
set -f
target=$1 goal=${2:-all}

# include linux_session.sh

has_session() { is_logged_in "$target" "$1"; }

# is_wanted PORTAL fails once an admin has deleted the record, which is status 21, or has made its login manual.
is_wanted() {
  settings=$(iscsiadm -m node -T "$target" -p "$1" 2>&1)
  [ $? != 21 ] && ! echo "$settings" | grep -qx 'node.startup = manual'
}

# is_logged_out tells whether all sessions that were seen are gone. The admin then wants no further path either.
is_logged_out() {
  for seen in $reached; do
    if has_session "$seen"; then return 1; fi
  done
  [ -n "$reached" ]
}

# log_in PORTAL fails if the target refuses this host. iscsid goes on with a login after the timeout.
log_in() {
  said=$(timeout 5 iscsiadm -m node -T "$target" -p "$1" --login 2>&1)
  status=$?
  case $status in
    0 | 15 | 124) return 0 ;;    # It has succeeded, or is under way.
    19) pause=300 is_gone=yes ;; # The node does not know the target, so the volume is probably gone.
  esac

  echo "$said"
  [ "$status" != 24 ]
}

waiting=$(iscsiadm -m node | awk -v target="$target" '$2 == target { split($1, portal, ","); print portal[1] }')
if [ "$goal" = begin ]; then
  for portal in $waiting; do
    if is_wanted "$portal" && ! has_session "$portal"; then log_in "$portal" & fi
  done
  wait
  exit 0
fi

reached='' last_left='' is_gone=no result=0
while ! is_logged_out; do
  left='' pause=10
  for portal in $waiting; do
    is_wanted "$portal" || continue

    if ! has_session "$portal" && ! log_in "$portal"; then
      result=1
    elif has_session "$portal"; then
      echo "logged in at $portal"
      reached="$reached $portal"
    else
      left="$left $portal"
    fi
  done
  [ -n "$left" ] || break

  # A boot waits neither for further paths, nor for a volume that is gone.
  if [ "$goal" = first ] && { [ -n "$reached" ] || [ "$is_gone" = yes ]; }; then break; fi

  [ "$left" = "$last_left" ] || echo "waiting for$left"
  waiting=$left last_left=$left
  sleep "$pause"
done
exit "$result"
