# shellcheck shell=sh
requirement=/etc/systemd/system/smbd.service.d/10-pmsapp.conf

refuse_other_samba() {
  [ ! -e "$requirement" ] || return 0
  if [ -n "$(pdbedit --list 2>/dev/null)" ] || [ -s /var/lib/extrausers/passwd ]; then
    fail "this machine has accounts of Samba or in /var/lib/extrausers already: use a new guest"
  fi
}

# A local account would hide the person of the same name, or own the files of the one with the same id.
refuse_same_accounts() {
  for table in passwd group; do
    same=$(awk -F : 'NR == FNR { names[$1]; ids[$3]; next } $1 in names || $3 in ids { printf " %s", $1 }' \
      "${server:?}/$table" "/etc/$table")
    [ -z "$same" ] || fail "the file server has the name or the id of$same in this guest's /etc/$table:" \
      "change it there, and run the script again"
  done
}

# Samba would give everybody full control of the common folder, so that anyone could lock all others out. This ACL lets
# all people change files, and only the creator of a file or folder its permissions. It is a security descriptor
# (MS-DTYP 2.4.6) in version 1 of Samba's attribute, because the tool that writes these comes with a domain controller.
set_common_acl() {
  header=0100010000000200010004901c0000002c000000000000003c000000
  unix_root=01020000000000160100000000000000    # S-1-22-1-0
  all_people=01020000000000160200000070110100   # S-1-22-2-70000
  creator=010100000000000300000000              # S-1-3-0
  two_entries=0200340002000000 modify=00031800bf011300 inherit_full_control=000b1400ff011f00

  acl=$two_entries$modify$all_people$inherit_full_control$creator
  setfattr --name security.NTACL --value "0x$header$unix_root$all_people$acl" "${root:?}/common"
}

# smb.conf comes last, so the next run completes an interrupted one. From then on the file is the admin's.
create_server() {
  mkdir -p "$server/private" "$server/state" "$root/homes" "$root/timemachine" "$root/common"
  chmod 700 "$server/private"
  chgrp 70000 "$root/common"
  chmod 2770 "$root/common"
  set_common_acl

  # The ids lie above those that Debian and systemd hand out.
  [ -e "$server/group" ] || echo 'smb-people:*:70000:' | put_file "$server/group" 644
  [ -e "$server/passwd" ] ||
    echo 'smb-timemachine:*:70000:70000::/nonexistent:/usr/sbin/nologin' | put_file "$server/passwd" 644

  server_name=$(uname -n | awk -F . '{ print substr($1, 1, 15) }')
  sed "s/@NAME@/$server_name/" <<'END_OF_FILE' | put_file "$server/smb.conf" 644
# include samba_smb.conf
END_OF_FILE
}

# Samba gets a local copy of the accounts, so that root can still log in while the volume does not answer.
require_volume() {
  put_file "$requirement" 644 <<END_OF_FILE
[Unit]
BindsTo=srv-files.mount
After=srv-files.mount
Wants=wsdd2.service

[Service]
ExecStartPre=install -m 644 $server/passwd $server/group /var/lib/extrausers
TimeoutStartSec=infinity
Restart=on-failure
END_OF_FILE
  edit_file /etc/nsswitch.conf '/extrausers/! s/^(passwd|group):[^#]*/& extrausers /'
}

# Samba ignores an included file that is missing. So the directories are named here, or its tools would then keep
# accounts on the guest's own disk. No client needs nmbd, which would start at a boot without the volume.
point_samba_to_volume() {
  wanted="# The configuration is on the volume, in the included file.
[global]
  private dir = $server/private
  state directory = $server/state
  disable netbios = yes
  include = $server/smb.conf"
  [ "$wanted" != "$(cat /etc/samba/smb.conf)" ] || return 0

  systemctl stop smbd.service
  systemctl disable --quiet --now nmbd.service
  [ -e /etc/samba/smb.conf.before-pmsapp ] || cp -p /etc/samba/smb.conf /etc/samba/smb.conf.before-pmsapp
  echo "$wanted" | put_file /etc/samba/smb.conf 644
}

# Explorer hears the name from wsdd2, which asks Samba for it. Finder hears it from Avahi.
announce_name() {
  server_name=$(testparm --suppress-prompt --parameter-name 'netbios name' 2>/dev/null | awk '{ print tolower($1) }')
  [ -n "$server_name" ] || fail "Samba cannot read its configuration: 'testparm' says why"
  ! grep -qxF "host-name=$server_name" /etc/avahi/avahi-daemon.conf || return 0

  edit_file /etc/avahi/avahi-daemon.conf "s/^#?host-name=.*/host-name=$server_name/"
  systemctl restart avahi-daemon.service
}

empty_bins_daily() {
  put_file /etc/systemd/system/pmsapp-empty-bins.service 644 <<END_OF_FILE
[Unit]
Description=Delete old files from the recycle bins
ConditionPathIsMountPoint=$root

[Service]
Type=oneshot
ExecStart=/usr/local/sbin/pmsapp-people empty-bins 30
END_OF_FILE
  put_file /etc/systemd/system/pmsapp-empty-bins.timer 644 <<'END_OF_FILE'
[Timer]
OnCalendar=daily

[Install]
WantedBy=timers.target
END_OF_FILE
}

start_server() {
  require_volume
  empty_bins_daily
  systemctl daemon-reload

  point_samba_to_volume
  announce_name
  systemctl enable --quiet --now smbd.service pmsapp-empty-bins.timer ||
    fail "Samba has not started: see 'journalctl -u smbd'"
  printf 'The file server is \\\\%s in Explorer, and smb://%s.local in Finder.\n' "$server_name" "$server_name"
}
