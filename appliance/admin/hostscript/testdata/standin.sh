#!/bin/sh
# Stands in for the commands of ESXi, XCP-ng, Proxmox and Linux, by the name under which it is called. It logs each call
# in $ROOT/calls, and keeps the host's state in $ROOT/state. It refuses a call that it does not know, and a call that
# adds something for the second time. A test describes the host by these files in that folder:
#   dead        the portals that give no session
#   under-way   the portals at which iscsid is still trying its first login
#   recovering  the portals whose sessions iscsid is restoring
#   booting     open-iscsi's unit still waits for its logins
#   refusal     the exit status of each login, or what the start of a pool prints
#   manual      the records have node.startup = manual
#   late        how many attempts to reach the storage still fail
#   content     the bytes of the LUN
#   vmfs        the LUN has a datastore
#   foreign-sr  the LUN has an SR of another pool
#   member      the host is not the pool's coordinator
#   disabled    HA keeps the host disabled
#   busy        the first start of the appliance fails
#   maintenance the host is in maintenance mode
#   protected   a guest that HA protects has a disk on the SR
#   overcommit  the pool has ha-allow-overcommit=true
#   slow-guest  the first start of the marked guest fails
#   refused-N   how many further starts of the machine N fail after the first one
#   no-summary  how many further questions for the notes of guest 2 fail after the first one
#   copy        ESXi has the guest 9, which is a copy of guest 2
#   no-lun      the session of Proxmox has no LUN
#   own-uuid    the guest's mark has its UUID, and the clone 5 has a copy of that mark
#   ordered     guest 2 has the order 9, and the marked guest 6, on another SR, the order 10
#   numbered    ESXi has the guests 7 and 8, with the orders 10 and 9, and 8 is on another datastore
#   other-late  for how many pauses that datastore, or XCP-ng's other host, is still away
#   other-disk  guest 8 has only a disk there, so it is valid, and its start fails
#   no-notes    the import has dropped the appliance's notes
#   secure-boot the host has Secure Boot
#   meanwhile   commands that run in each pause
set -eu
program=${0##*/}
{ printf '%s\037' "$program" "$@" && echo; } >>"$ROOT/calls"
cd "$ROOT/state"
call="$program $*"

address='' name='' host='' share='' portal='' previous=''
for word in "$@"; do
  case $word in
    --address=*) address=${word#*=} ;;
    --name=*) name=${word#*=} ;;
    --host=*) host=${word#*=} ;;
    --share=*) share=${word#*=} ;;
  esac
  [ "$previous" != -p ] || portal=$word
  previous=$word
done

has() { [ -e "$1" ] && grep -qxF "$2" "$1"; }
show() { [ ! -e "$1" ] || cat "$1"; }
add() {
  ! has "$1" "$2" || { echo "$2 exists already" >&2 && exit 1; }
  echo "$2" >>"$1"
}
remove() {
  rest=$(grep -vxF "$2" "$1") || true
  if [ -n "$rest" ]; then echo "$rest" >"$1"; else rm "$1"; fi
}
count_down() {
  [ -e "$1" ] || return 0
  left=$(cat "$1")
  if [ "$left" = 0 ]; then rm "$1"; else echo $((left - 1)) >"$1"; fi
}
attempt() { count_down late; }
refuses() { [ -e "refused-$1" ] && count_down "refused-$1" && echo 'The disk is locked.' >&2; }
halted() {
  list=''
  for vm in "$@"; do has running "$vm" || has running-elsewhere "$vm" || list=$list,$vm; done
  echo "${list#,}"
}
in_state() {
  sed "s/.*/Persistent Portal: &,1\niSCSI Session State: $1\nInternal iscsid Session State: ${2:-NO CHANGE}/"
}
path() {
  printf 'iqn.a-00023d000001,%s,t,1-%s\n   Device: %s\n   Target: 0\n   LUN: %s\n   State: active\n' "$1" "$3" "$3" "$2"
  printf '   Target Identifier: 00023d000001,%s,t,1\n\n' "$1"
}

case $call in
  'esxcli iscsi software get') has on iscsi && echo true || echo false ;;
  'esxcli iscsi software set --enabled=true') add on iscsi ;;
  'esxcli iscsi adapter list') echo 'vmhba32  bnx2i  unbound' && ! has on iscsi || echo 'vmhba64  iscsi_vmk  online' ;;
  'esxcli iscsi adapter discovery statictarget add --adapter=vmhba64 '*) add static "vmhba64  $address  $name" ;;
  'esxcli iscsi adapter target portal param set --key=LoginTimeout '*) [ ! -e login-per-adapter ] ;;
  'esxcli iscsi adapter param set --adapter=vmhba64 --key=LoginTimeout '*) ;;
  'esxcli iscsi adapter target portal auth chap set '* | 'esxcli iscsi adapter target portal param '[gs]'et '*)
    has static "vmhba64  $address  $name" ;;
  'esxcli storage core adapter rescan --'* | 'esxcfg-nas -r') attempt ;;
  'esxcli storage core path list')
    path "${TARGET}0" 1 naa.other-target
    if [ -e static ] && [ ! -e late ]; then path "$TARGET" 11 naa.other-lun && path "$TARGET" 1 naa.ours; fi ;;
  'esxcli storage vmfs extent list')
    echo 'local 1-2 0 naa.other-lun 1' && [ ! -e vmfs ] || echo 'ds 3-4 0 naa.ours 1' ;;
  'esxcli storage nfs list') [ -e late ] && state=false || state=true; show nfs | sed "s/\$/  None  $state  true/" ;;
  'esxcli storage nfs add '*) add nfs "a datastore  $host  $share" ;;
  'esxcli system maintenanceMode get') [ -e maintenance ] && echo Enabled || echo Disabled ;;
  # 1 is the appliance, 2 a marked guest that is invalid until it is reloaded, and 3 a guest without a mark. An
  # inaccessible machine has no configuration, and so no notes (vSphere's API: VirtualMachineConnectionState).
  'vim-cmd vmsvc/getallvms')
    printf 'Vmid Name File\n1 node [local] node.vmx\n3 test [local] test.vmx\n'
    if has valid 2; then echo '2 db [ds] db.vmx'; else echo "Skipping invalid VM '2'" >&2; fi
    [ ! -e copy ] || echo '9 db-old [snap] db.vmx'
    [ -e numbered ] || exit 0
    echo '7 web [ds] web.vmx'
    if has valid 8 || [ -e other-disk ]; then echo '8 dc [ds2] dc.vmx'; else echo "Skipping invalid VM '8'" >&2; fi ;;
  'vim-cmd vmsvc/reload 8') [ ! -e other-late ] && add valid 8 ;;
  'vim-cmd vmsvc/get.summary 7') printf 'annotation = "The shop.\nafter_pmsapp=10",\n' ;;
  'vim-cmd vmsvc/get.summary 8') echo 'annotation = "after_pmsapp=09",' ;;
  'vim-cmd vmsvc/power.on 8') [ ! -e other-late ] && add running 8 ;;
  'vim-cmd vmsvc/reload '*) [ ! -e late ] && add valid "$2" ;;
  'vim-cmd vmsvc/get.summary 1') [ -e no-notes ] || echo 'annotation = "pmsapp: appliance",' ;;
  'vim-cmd vmsvc/get.summary '[29])
    [ ! -e no-summary ] || { count_down no-summary && exit 1; }
    echo 'annotation = "The database. after_pmsapp",' ;;
  'vim-cmd vmsvc/get.summary 3') echo 'annotation = "not_after_pmsapp",' ;;
  'vim-cmd vmsvc/power.getstate '*) has running "$2" && echo 'Powered on' || echo 'Powered off' ;;
  'vim-cmd vmsvc/power.on 1') ! refuses 1 && ! rm busy 2>/dev/null && add running 1 ;;
  'vim-cmd vmsvc/power.on '*) ! refuses "$2" && ! rm slow-guest 2>/dev/null && add running "$2" ;;
  'secureBoot.py -s') [ -e secure-boot ] && echo Enabled || echo Disabled ;;

  'xe pool-list params=master --minimal') [ -e member ] && echo another || echo this ;;
  'xe host-param-get uuid=this param-name=multipathing') has services multipathd && echo true || echo false ;;
  'xe host-param-get uuid=this param-name=enabled') [ -e disabled ] && echo false || echo true ;;
  'xe pool-list params=ha-enabled --minimal') echo true ;;
  'xe pool-list --minimal') echo pool ;;
  'xe pool-param-get uuid=pool param-name=ha-allow-overcommit') [ -e overcommit ] && echo true || echo false ;;
  'xe pool-param-set uuid=pool ha-allow-overcommit=true') echo true >overcommit ;;
  'xe pool-param-set uuid=pool ha-allow-overcommit=false') rm -f overcommit ;;
  'xe pool-param-get uuid=pool param-name=other-config') show pool-keys ;;
  'xe pool-param-set uuid=pool other-config:'*) echo "${3#*:}" >>pool-keys ;;
  'xe pool-param-remove uuid=pool param-name=other-config '*) remove pool-keys "${4#*=}=true" ;;
  # XAPI: assert_safe_to_reenable in xapi_host.ml, and abort_if_storage_attached_to_protected_vms in xapi_pbd.ml.
  'xe host-enable uuid=this') { [ ! -e protected ] || [ -e overcommit ] || has plugged pbd1; } && rm disabled ;;
  'xe sr-probe '*) echo '<SRlist>' && [ ! -e foreign-sr ] || echo '<SR><UUID>1-2</UUID></SR>' ;;
  'xe sr-create '*) add srs sr1 && add plugged pbd1 && echo sr1 ;;
  'xe sr-param-set uuid=sr1 '*) has srs sr1 ;;
  'xe sr-list other-config:pmsapp=true --minimal') show srs ;;
  'xe pbd-list device-config:'*' params=sr-uuid --minimal') show srs | sed 's/.*/&,&/' ;;
  'xe pbd-list sr-uuid=sr1 currently-attached=true --minimal') show plugged ;;
  'xe pbd-list sr-uuid=sr1 '*'currently-attached=false --minimal') has plugged pbd1 || echo pbd1 ;;
  'xe pbd-unplug uuid=pbd1') remove plugged pbd1 ;;
  'xe pbd-plug uuid=pbd1') attempt && [ ! -e late ] && add plugged pbd1 ;;
  'xe vm-list other-config:pmsapp_appliance=true power-state=halted --minimal') halted 4 1 ;;
  'xe vm-list other-config:after_pmsapp=true power-state=halted --minimal')
    if [ -e ordered ]; then halted 6 2; elif [ ! -e own-uuid ]; then halted 2; fi ;;
  # XAPI has the start order in the field VM.order (datamodel_vm.ml).
  'xe vm-param-get uuid=2 param-name=order') echo 9 ;;
  'xe vm-param-get uuid=6 param-name=order') echo 10 ;;
  'xe vm-start uuid=6') add running 6 ;;
  # A clone has the other-config of its original (XAPI: xapi_vm_clone.ml).
  'xe vm-list power-state=halted --minimal')
    if [ -e ordered ]; then halted 1 2 4 6; elif [ -e own-uuid ]; then halted 1 2 4 5; else halted 1 2 4; fi ;;
  'xe vm-list uuid='[25]' other-config:after_pmsapp=2 --minimal') [ ! -e own-uuid ] || echo "${2#*=}" ;;
  'xe vm-list uuid='?' other-config:'*) ;;
  'xe vm-start uuid=4 on=this') exit 1 ;; # the appliance of another host
  'xe vm-start uuid=1 on=this') [ ! -e disabled ] && ! refuses 1 && ! rm busy 2>/dev/null && add running 1 ;;
  'xe vm-start uuid=2') has plugged pbd1 && ! refuses 2 && ! rm slow-guest 2>/dev/null && add running 2 ;;

  'iscsiadm -m session') show sessions | sed "s/.*/tcp: [1] &,1 $TARGET (non-flash)/" ;;
  # open-iscsi has these formats in usr/session_info.c, and the exit statuses in include/iscsi_err.h.
  'iscsiadm -m session -P 1')
    echo "Target: ${TARGET}0 (non-flash)" && echo 192.0.2.10:3260 | in_state LOGGED_IN
    echo "Target: $TARGET (non-flash)" && show sessions | in_state LOGGED_IN
    show under-way | in_state FREE
    show recovering | in_state FAILED REOPEN ;;
  'iscsiadm -m node') show records | sed "s/.*/&,-1 $TARGET/" ;;
  "iscsiadm -m node -T $TARGET") [ -e records ] ;;
  "iscsiadm -m node -T $TARGET -p $portal")
    has records "$portal" || exit 21
    [ -e manual ] && echo 'node.startup = manual' || echo 'node.startup = automatic' ;;
  "iscsiadm -m node -T $TARGET -p $portal -o new") add records "$portal" ;;
  "iscsiadm -m node -T $TARGET -p $portal -o delete")
    ! has under-way "$portal" || exit 15
    remove records "$portal" ;;
  "iscsiadm -m node -T $TARGET -p $portal -o update -n "*) has records "$portal" ;;
  "iscsiadm -m node -T $TARGET -o update -n "*) [ -e records ] ;;
  "iscsiadm -m node -T $TARGET -p $portal --login")
    has records "$portal"
    ! has dead "$portal" || exit 8
    ! has under-way "$portal" || exit 15 # __session_login_task in usr/initiator.c
    [ ! -e refusal ] || { echo 'initiator reported error' >&2 && exit "$(cat refusal)"; }
    add sessions "$portal"
    mkdir -p "$ROOT/dev/disk/by-id" "$ROOT/dev/disk/by-scsid/$SCSI_ID"
    : >"$ROOT/dev/disk/by-id/scsi-$SCSI_ID"
    mkdir -p "$ROOT/dev/disk/by-scsid/$SCSI_ID/sdb" # cannot be read, like the path to a standby port
    [ ! -e content ] || ln -sf "$ROOT/state/content" "$ROOT/dev/disk/by-scsid/$SCSI_ID/sdc" ;;
  "iscsiadm -m node -T $TARGET -p $portal --logout") remove sessions "$portal" ;;
  "iscsiadm -m node -T $TARGET "*--rescan) [ -e sessions ] ;;
  "multipath -a $SCSI_ID") mkdir -p "$ROOT/dev/disk/by-id" && : >"$ROOT/dev/disk/by-id/dm-uuid-mpath-$SCSI_ID" ;;
  'systemctl is-active --quiet '*) has services "$3" ;;
  'systemctl is-active open-iscsi') [ -e booting ] && echo activating || echo active ;;
  'systemctl kill open-iscsi') rm booting ;;
  'systemctl start --no-block open-iscsi') ;;
  'mount -t nfs -o '*) add "$ROOT/proc/mounts" "$5 $6 nfs" ;;

  # An activation that fails is only a warning (pve-storage: storage_info in PVE/Storage.pm), and an iSCSI storage is
  # active as soon as it has a session (status in PVE/Storage/ISCSIPlugin.pm).
  'pvesm status --storage '*)
    mkdir -p "$ROOT/dev/disk/by-id"
    [ -e no-lun ] || : >"$ROOT/dev/disk/by-id/scsi-$SCSI_ID"
    if [ -e late ]; then echo 'access denied' >&2 && echo "$3 nfs inactive 0"; else echo "$3 nfs active 1"; fi ;;
  'pvesm add iscsi '*)
    printf '\n%s: %s\n\tportal %s\n\ttarget %s\n' "$2" "$3" "$5" "$7" >>"$ROOT/etc/pve/storage.cfg" ;;
  'pvesm add nfs '*) printf '\n%s: %s\n\tserver %s\n\texport %s\n' "$2" "$3" "$5" "$7" >>"$ROOT/etc/pve/storage.cfg" ;;
  'virsh --connect qemu:///system pool-dumpxml '*) cat pool ;;
  'virsh --connect qemu:///system pool-define-as '*) add pool "<host name='$7'/><dir path='$9'/>" ;;
  'virsh --connect qemu:///system pool-list --name') show pools ;;
  'virsh --connect qemu:///system pool-list --inactive --autostart --name') has pools images || echo 'images  ' ;;
  'virsh --connect qemu:///system pool-start '*)
    [ ! -e refusal ] || { cat refusal >&2 && exit 1; }
    add pools "$4" ;;

  'virsh --connect qemu:///system pool-autostart '* | 'esxcli storage filesystem rescan' | 'auto-backup.sh ') ;;
  'systemctl stop smbd.service' | 'systemctl disable --quiet --now nmbd.service') ;;
  'systemctl restart avahi-daemon.service') ;;
  'udevadm '* | 'systemctl daemon-reload' | 'systemctl enable '* | 'multipathd reconfigure' | 'multipath -f '*) ;;
  'sleep '*)
    read -r now _ <../proc/uptime
    echo "$((${now%.*} + $1)).00 0.00" >../proc/uptime
    count_down other-late
    [ -e other-late ] || echo 4 >running-elsewhere
    [ ! -e meanwhile ] || sh meanwhile ;;
  *) echo "$call" >>"$ROOT/unknown" && exit 2 ;;
esac
