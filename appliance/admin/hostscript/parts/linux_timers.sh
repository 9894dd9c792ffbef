# shellcheck shell=sh
# Without this rule the kernel fails a command after three minutes, even if the session still waits.
set_command_timeout() {
  mkdir -p /etc/udev/rules.d
  printf 'ACTION=="add", SUBSYSTEM=="scsi", ATTR{vendor}=="PMSAPP*", ATTR{timeout}="%s"\n' "$COMMAND_TIMEOUT" \
    >/etc/udev/rules.d/60-pmsapp.rules
  udevadm control --reload
  udevadm trigger --action=add --subsystem-match=scsi --attr-match='vendor=PMSAPP*'
}

# set_connection_timers FUNCTION calls the function with the key and the value of each timer that is to be set.
set_connection_timers() {
  for timer in "login_timeout=$LOGIN_TIMEOUT" "noop_out_interval=$NOOP_INTERVAL" "noop_out_timeout=$NOOP_TIMEOUT"; do
    [ -z "${timer#*=}" ] || "$1" "node.conn[0].timeo.${timer%=*}" "${timer#*=}"
  done
}

# The file is written for hosts with one path, too, because multipathd may take their disks all the same.
set_multipath() {
  mkdir -p /etc/multipath/conf.d
  cat >/etc/multipath/conf.d/pmsapp.conf <<END_OF_FILE
devices {
    device {
        vendor "PMSAPP"
        product "VDISK"
        path_grouping_policy group_by_prio
        prio alua
        path_checker tur
        failback immediate
        no_path_retry queue
        fast_io_fail_tmo $RECOVERY_TIMEOUT
    }
}
END_OF_FILE
  if systemctl is-active --quiet multipathd; then
    multipathd reconfigure >/dev/null
  fi
}
