# shellcheck shell=sh
# include common.sh

# mounted_at FILE prints what a table of mounts has at our directory.
mounted_at() { awk -v at="$directory" '$1 !~ /^#/ && $2 == at && $3 != "autofs" { print $1; exit }' "$1"; }

# The boot does not wait for the share, but its first user does, for ten years. By default that user would get an error
# after 90 seconds. The line of an earlier script gets the new options, and one that an admin has changed stays.
mount_at_boot() {
  common="$SOURCE $directory nfs $OPTIONS,hard,_netdev,nofail,x-systemd.automount"
  line="$common,x-systemd.mount-timeout=0,retry=5256000 0 0"

  if [ -z "$(mounted_at /etc/fstab)" ]; then
    printf '\n%s\n' "$line" >>/etc/fstab
  elif grep -qxF "$common 0 0" /etc/fstab; then
    # A full disk or a crash must not leave half of the table.
    table=$(readlink -f /etc/fstab)
    cp -p "$table" "$table.pmsapp"
    awk -v old="$common 0 0" -v new="$line" '{ print ($0 == old ? new : $0) }' "$table" >"$table.pmsapp"
    sync "$table.pmsapp"
    mv "$table.pmsapp" "$table"
  fi
  systemctl daemon-reload || warn "systemd has not read /etc/fstab again"
}

main() {
  directory=/mnt/$NAME
  for table in /etc/fstab /proc/mounts; do
    other=$(mounted_at "$table")
    [ -z "$other" ] || [ "$other" = "$SOURCE" ] || fail "$table has $other at $directory already"
  done
  mkdir -p "$directory"
  if [ -z "$(mounted_at /proc/mounts)" ]; then
    mount -t nfs -o "$OPTIONS" "$SOURCE" "$directory" ||
      fail "$NAME was not mounted. 'pmsapp share show' lists the addresses that may mount it." \
        "If this machine is a storage node, add nolock to OPTIONS in this script"
  fi
  mount_at_boot
  echo "$NAME is mounted at $directory."
}

main
