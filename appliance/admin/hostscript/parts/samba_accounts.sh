# shellcheck shell=sh
# The accounts are on the volume, and the guest keeps a copy of them. Each has the time of its last change, and the
# later one wins. DESIGN.md says why that is right.
passwords=${server:?}/private/passdb.tdb
time_file=$server/private/accounts-changed

# Samba gets a local copy of the names, so that root can still log in while the volume does not answer.
publish_names() {
  for table in passwd group; do
    cmp -s "$server/$table" "/var/lib/extrausers/$table" || put_file "/var/lib/extrausers/$table" 644 <"$server/$table"
  done
}

# print_limits prints the commands of xfs_quota that set all people's limits.
print_limits() {
  for kind in u p; do
    report=$(xfs_quota -x -c "report -$kind -b -n -N" "${root:?}")
    echo "$report" | awk -v kind="$kind" -v first="${group:?}" '
      NR == FNR { soft[$1] = $3; hard[$1] = $4; next }
      $3 > first { printf "limit -%s bsoft=%.0fk bhard=%.0fk %s\n", kind, soft["#" $3], hard["#" $3], $3 }
    ' - FS=: "${accounts:?}"
  done
}

# print_accounts FILE prints the names, limits and password hashes. The last come from that database of Samba.
print_accounts() {
  hashes=$(pdbedit --backend "tdbsam:$1" --list --smbpasswd-style)
  cat "$accounts"
  print_limits
  echo "$hashes" | sort
}

# set_volume_time writes in place, which also works on a full volume.
set_volume_time() {
  sync --file-system "$root"
  echo "$1" 1<>"$time_file"
  sync "$time_file"
}

# keep_accounts TIME makes the guest's copy, in a folder whose name is that time.
keep_accounts() {
  rm -rf "$copies/new"
  install -d -m 700 "${guest_state:?}" "$copies" "$copies/new"
  cp "$accounts" "$passwords" "$copies/new"
  print_accounts "$copies/new/passdb.tdb" >"$copies/new/summary"
  [ "$(cat "$copies/new/summary")" = "$(print_accounts "$passwords")" ] ||
    fail "the accounts have changed while they were copied: repeat the command"

  sync --file-system "$copies"
  mv -T "$copies/new" "$copies/$1"
  sync "$copies"
  find "$copies" -mindepth 1 -maxdepth 1 -type d ! -name "$1" -exec rm -r {} +

  guest_time=$1
  set_volume_time "$1"
}

# record_changes also notices what people and Samba's own tools have changed.
record_changes() {
  present=$(print_accounts "$passwords")
  [ "$present" != "$(cat "$copies/$guest_time/summary")" ] || return 0

  now=$(date +%s)
  keep_accounts $((now > guest_time ? now : guest_time + 1))
}

# The time comes last, so the next command completes an interrupted one.
restore_accounts() {
  copy=$copies/$guest_time
  present=$(print_accounts "$passwords")

  if [ "$present" != "$(cat "$copy/summary")" ]; then
    put_file "$accounts" 644 <"$copy/passwd"
    publish_names
    each_person make_folders
    grep '^limit ' "$copy/summary" | while read -r command; do xfs_quota -x -c "$command" "$root"; done

    # A Samba that runs would go on reading the former file.
    put_file "$passwords" 600 <"$copy/passdb.tdb"
    if systemctl is-active --quiet smbd.service; then systemctl restart --no-block smbd.service; fi
    echo "The volume has gone back in time. People keep their accounts, passwords and quotas of $(day "$guest_time")."
  fi

  set_volume_time "$guest_time"
}

day() { date --date "@$1" '+%F %R %Z'; }

# Another guest may have given out ids that the volume does not know. Later ids follow the clock, and so are higher.
adopt_accounts() {
  pdbedit --backend "tdbsam:$passwords" --list >/dev/null # This creates the database of a new server.

  now=$(date +%s)
  if [ "$volume_time" = 0 ] && [ -z "$(each_person echo)" ]; then
    keep_accounts "$now"
    return
  fi

  start_of_2026=1767225600
  echo $((100000 + now - start_of_2026)) | put_file "$copies/first-id" 600

  [ "$volume_time" != 0 ] || volume_time=$(stat -c %Y "$passwords")
  keep_accounts "$volume_time"
  echo "The accounts on the volume were last changed on $(day "$volume_time")." \
    "If you have removed people or changed passwords since then, do that again."
}

# highest_number prints the highest number among the lines of its input, or 0.
highest_number() { awk '/^[0-9]+$/ && $0 + 0 > last + 0 { last = $0 } END { print last == "" ? 0 : last }'; }

# The server's name and SID say whose accounts a copy has, so those of a trial never reach the real server.
settle_accounts() {
  publish_names
  identity=$(net getlocalsid) || fail "Samba cannot read its configuration: 'testparm' says why"
  copies=$guest_state/$(echo "$identity" | awk '{ print $4 "-" $NF }')

  guest_time=$(find "$copies" -mindepth 1 -maxdepth 1 -printf '%f\n' 2>/dev/null | highest_number)
  volume_time=$({ cat "$time_file" 2>/dev/null || true; } | highest_number)

  if [ "$guest_time" -gt "$volume_time" ]; then
    restore_accounts
  elif [ "$guest_time" = 0 ] || [ "$volume_time" -gt "$guest_time" ]; then
    adopt_accounts
  fi
}

# No line ever leaves the accounts, so no id is given twice.
next_id() {
  first=$({ cat "$copies/first-id" 2>/dev/null || true; } | highest_number)
  id=$(awk -F : -v id="$first" '$3 >= id { id = $3 + 1 } END { print id }' "$accounts")
  while getent passwd "$id" >/dev/null; do id=$((id + 1)); done
  echo "$id"
}
