# shellcheck shell=sh
# include common.sh

# include secrets.sh

# include esxi_probes.sh

# include esxi_install.sh

# set_portal runs a command of "esxcli iscsi adapter target portal" for the present portal.
set_portal() { esxcli iscsi adapter target portal "$@" --adapter="$adapter" --address="$PATH_PORTAL" --name="$TARGET"; }

# A static target has its own CHAP and timers, so those of other arrays stay as they are.
add_portal() {
  # A second run may not add the target again. Its parameters show that it is there, whatever columns the lists have.
  if ! said=$(esxcli iscsi adapter discovery statictarget add --adapter="$adapter" --address="$PATH_PORTAL" \
    --name="$TARGET" 2>&1); then
    set_portal param get >/dev/null || fail "$PATH_PORTAL was not added: $said"
  fi
  if [ -n "$CHAP_USER" ]; then
    set_portal auth chap set --direction=uni --level=required --authname="$CHAP_USER" --secret="$SECRET"
  else
    set_portal auth chap set --direction=uni --level=prohibited || warn "$PATH_PORTAL keeps the adapter's CHAP"
  fi
  if [ -n "$MUTUAL_USER" ]; then
    set_portal auth chap set --direction=mutual --level=required --authname="$MUTUAL_USER" --secret="$MUTUAL_SECRET"
  fi
  for timer in "NoopOutInterval=$NOOP_INTERVAL" "NoopOutTimeout=$NOOP_TIMEOUT" "RecoveryTimeout=$RECOVERY_TIMEOUT"; do
    set_portal param set --key="${timer%=*}" --value="${timer#*=}" || warn "$timer could not be set for $PATH_PORTAL"
  done
  if [ -n "$LOGIN_TIMEOUT" ] && ! set_portal param set --key=LoginTimeout --value="$LOGIN_TIMEOUT" >/dev/null 2>&1; then
    if esxcli iscsi adapter param set --adapter="$adapter" --key=LoginTimeout --value="$LOGIN_TIMEOUT"; then
      warn "LoginTimeout is now $LOGIN_TIMEOUT s for all targets of $adapter, because $PATH_PORTAL cannot have its own"
    else
      warn "LoginTimeout=$LOGIN_TIMEOUT could not be set"
    fi
  fi
}

main() {
  read_secrets
  [ "$(esxcli iscsi software get)" = true ] || esxcli iscsi software set --enabled=true
  adapter=$(esxcli iscsi adapter list | awk '$2 == "iscsi_vmk" { print $1; exit }')
  [ -n "$adapter" ] || fail "the host has no software iSCSI adapter yet: run the script again"
  for PATH_PORTAL in $PORTALS; do add_portal; done
  echo "A session that this host has already keeps its former timers until its next login, as after a restart."
  for _ in 1 2 3 4 5 6; do
    esxcli storage core adapter rescan --adapter="$adapter"
    device=$(pmsapp_device "$TARGET" "$LUN")
    [ -z "$device" ] || break
    sleep 5
  done
  [ -n "$device" ] || fail "LUN $LUN of $TARGET did not appear. 'pmsapp event list' shows refused logins," \
    "and 'esxcli iscsi adapter get --adapter=$adapter' the name of this host"
  esxcli storage filesystem rescan
  [ "$AT_BOOT" = no ] || wait_at_boot lun "$TARGET" "$LUN"
  if pmsapp_has_vmfs "$TARGET" "$LUN"; then
    echo "$NAME is the device $device, and its datastore is mounted."
  else
    echo "$NAME is the device $device. If the volume is new, create a VMFS datastore on it, on one host only."
    echo "If it is a clone or was restored, 'esxcli storage vmfs snapshot list' shows its datastore."
  fi
}

main
