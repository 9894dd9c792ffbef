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

# smb.conf comes last, so the next run completes an interrupted one. From then on the file is the admin's.
create_server() {
  mkdir -p "$server/private" "$server/state" "${root:?}/homes" "$root/timemachine" "$root/common"
  chmod 700 "$server/private"
  reset_common

  # The ids lie above those that Debian and systemd hand out.
  [ -e "$server/group" ] || echo 'smb-people:*:70000:' | put_file "$server/group" 644
  [ -e "$server/passwd" ] ||
    echo 'smb-timemachine:*:70000:70000::/nonexistent:/usr/sbin/nologin' | put_file "$server/passwd" 644

  server_name=$(uname -n | awk -F . '{ print substr($1, 1, 15) }')
  sed "s/@NAME@/$server_name/" <<'END_OF_FILE' | put_file "$server/smb.conf" 644
# include samba_smb.conf
END_OF_FILE
}

require_volume() {
  put_file "$requirement" 644 <<END_OF_FILE
[Unit]
BindsTo=srv-files.mount
After=srv-files.mount
Wants=wsdd2.service

[Service]
ExecStartPre=/usr/local/sbin/pmsapp-people before-start $SCSI_ID
ExecStopPost=-/usr/local/sbin/pmsapp-people keep-accounts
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
  server_name=$(present_name)
  [ -n "$server_name" ] || fail "Samba cannot read its configuration: 'testparm' says why"
  ! grep -qxF "host-name=$server_name" /etc/avahi/avahi-daemon.conf || return 0

  edit_file /etc/avahi/avahi-daemon.conf "s/^#?host-name=.*/host-name=$server_name/"
  systemctl restart avahi-daemon.service
}

# Each run also copies the accounts, because people can change their own passwords.
empty_bins_each_minute() {
  put_file /etc/systemd/system/pmsapp-empty-bins.service 644 <<END_OF_FILE
[Unit]
Description=Delete old files from the recycle bins
ConditionPathIsMountPoint=$root
StartLimitIntervalSec=0

[Service]
Type=oneshot
LogLevelMax=notice
SyslogLevel=warning
ExecStartPre=-/usr/local/sbin/pmsapp-people keep-accounts
ExecStart=/usr/local/sbin/pmsapp-people empty-bins 30 --size 20%%
END_OF_FILE
  put_file /etc/systemd/system/pmsapp-empty-bins.timer 644 <<'END_OF_FILE'
[Timer]
OnCalendar=minutely
AccuracySec=5

[Install]
WantedBy=timers.target
END_OF_FILE
}

start_server() {
  # Our steps at a stop are not for the Samba that Debian has started.
  [ -e "$requirement" ] || systemctl stop smbd.service
  require_volume
  empty_bins_each_minute
  systemctl daemon-reload

  point_samba_to_volume
  former_config=$(cat "$server/smb.conf")
  pmsapp-people before-start "$SCSI_ID"
  [ "$former_config" = "$(cat "$server/smb.conf")" ] || systemctl stop smbd.service

  announce_name
  systemctl enable --quiet --now smbd.service pmsapp-empty-bins.timer ||
    fail "Samba has not started: see 'journalctl -u smbd'"
  printf 'The file server is \\\\%s in Explorer, and smb://%s.local in Finder.\n' "$server_name" "$server_name"
}
