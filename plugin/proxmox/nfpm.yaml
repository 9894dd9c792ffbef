# The Debian package of the plugin for Proxmox, by nfpm. packaging/debian/make sets the variables.
name: pmsapp-proxmox
arch: all
platform: linux
version: ${VERSION}
version_schema: none
section: admin
priority: optional
maintainer: pmsApp <packages@pmsapp.invalid>
homepage: https://github.com/pmsapp/pmsapp
license: Apache-2.0
description: |
  Proxmox VE storage plugin for pmsApp
  It keeps each disk of a guest in a mirrored volume of its own, with snapshots
  and live migration. Install it on every node of the Proxmox cluster.
depends:
  - perl
  - libjson-perl
  - libio-socket-ssl-perl
  - open-iscsi # makes the host's iSCSI name, and the devices of containers
recommends:
  - libpve-storage-perl
# `pmsapp-guests files` needs these.
suggests:
  - pmsapp
  - guestfish
  - libguestfs-xfs
umask: 0o022
scripts:
  postinstall: plugin/proxmox/order/postinst
  postremove: plugin/proxmox/order/postrm
contents:
  - {src: plugin/proxmox/lib/PmsApp/Access.pm, dst: /usr/share/perl5/PmsApp/Access.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Activation.pm, dst: /usr/share/perl5/PmsApp/Activation.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Class.pm, dst: /usr/share/perl5/PmsApp/Class.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Client.pm, dst: /usr/share/perl5/PmsApp/Client.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Configs.pm, dst: /usr/share/perl5/PmsApp/Configs.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Deadline.pm, dst: /usr/share/perl5/PmsApp/Deadline.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Device.pm, dst: /usr/share/perl5/PmsApp/Device.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Disk.pm, dst: /usr/share/perl5/PmsApp/Disk.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/DiskFile.pm, dst: /usr/share/perl5/PmsApp/DiskFile.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/GuestFile.pm, dst: /usr/share/perl5/PmsApp/GuestFile.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Guests.pm, dst: /usr/share/perl5/PmsApp/Guests.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Ha.pm, dst: /usr/share/perl5/PmsApp/Ha.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Home.pm, dst: /usr/share/perl5/PmsApp/Home.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Images.pm, dst: /usr/share/perl5/PmsApp/Images.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Leftovers.pm, dst: /usr/share/perl5/PmsApp/Leftovers.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Order.pm, dst: /usr/share/perl5/PmsApp/Order.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Peers.pm, dst: /usr/share/perl5/PmsApp/Peers.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Prefix.pm, dst: /usr/share/perl5/PmsApp/Prefix.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Sessions.pm, dst: /usr/share/perl5/PmsApp/Sessions.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Setup.pm, dst: /usr/share/perl5/PmsApp/Setup.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Snapshots.pm, dst: /usr/share/perl5/PmsApp/Snapshots.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Source.pm, dst: /usr/share/perl5/PmsApp/Source.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Sparse.pm, dst: /usr/share/perl5/PmsApp/Sparse.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Storage.pm, dst: /usr/share/perl5/PmsApp/Storage.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Stream.pm, dst: /usr/share/perl5/PmsApp/Stream.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Token.pm, dst: /usr/share/perl5/PmsApp/Token.pm, file_info: {mode: 0o644}}
  - src: plugin/proxmox/lib/PVE/Storage/Custom/PmsAppPlugin.pm
    dst: /usr/share/perl5/PVE/Storage/Custom/PmsAppPlugin.pm
    file_info: {mode: 0o644}
  # Guests come back from backups (plugin/proxmox/guests/DESIGN.md).
  - {src: plugin/proxmox/guests/pmsapp-guests, dst: /usr/sbin/pmsapp-guests, file_info: {mode: 0o755}}
  - {src: plugin/proxmox/lib/PmsApp/Backup/Cache.pm, dst: /usr/share/perl5/PmsApp/Backup/Cache.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Backup/Command.pm, dst: /usr/share/perl5/PmsApp/Backup/Command.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Backup/Disks.pm, dst: /usr/share/perl5/PmsApp/Backup/Disks.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Backup/Former.pm, dst: /usr/share/perl5/PmsApp/Backup/Former.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Backup/Files.pm, dst: /usr/share/perl5/PmsApp/Backup/Files.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Backup/HaWait.pm, dst: /usr/share/perl5/PmsApp/Backup/HaWait.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Backup/Host.pm, dst: /usr/share/perl5/PmsApp/Backup/Host.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Backup/Identity.pm, dst: /usr/share/perl5/PmsApp/Backup/Identity.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Backup/Journal.pm, dst: /usr/share/perl5/PmsApp/Backup/Journal.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Backup/Log.pm, dst: /usr/share/perl5/PmsApp/Backup/Log.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Backup/Merge.pm, dst: /usr/share/perl5/PmsApp/Backup/Merge.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Backup/Nbd.pm, dst: /usr/share/perl5/PmsApp/Backup/Nbd.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Backup/Overlay.pm, dst: /usr/share/perl5/PmsApp/Backup/Overlay.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Backup/Pause.pm, dst: /usr/share/perl5/PmsApp/Backup/Pause.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Backup/Plan.pm, dst: /usr/share/perl5/PmsApp/Backup/Plan.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Backup/Point.pm, dst: /usr/share/perl5/PmsApp/Backup/Point.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Backup/Proof.pm, dst: /usr/share/perl5/PmsApp/Backup/Proof.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Backup/Qmp.pm, dst: /usr/share/perl5/PmsApp/Backup/Qmp.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Backup/Replace.pm, dst: /usr/share/perl5/PmsApp/Backup/Replace.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Backup/Replicas.pm, dst: /usr/share/perl5/PmsApp/Backup/Replicas.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Backup/Restore.pm, dst: /usr/share/perl5/PmsApp/Backup/Restore.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Backup/Run.pm, dst: /usr/share/perl5/PmsApp/Backup/Run.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Backup/Start.pm, dst: /usr/share/perl5/PmsApp/Backup/Start.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Backup/Trust.pm, dst: /usr/share/perl5/PmsApp/Backup/Trust.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/guests/pmsapp-proxmox-backups.socket, dst: /usr/lib/systemd/system/pmsapp-proxmox-backups.socket, file_info: {mode: 0o644}}
  - {src: ../pmsapp-proxmox-backups.socket, dst: /usr/lib/systemd/system/sockets.target.wants/pmsapp-proxmox-backups.socket, type: symlink}
  - {src: plugin/proxmox/guests/pmsapp-proxmox-backups@.service, dst: /usr/lib/systemd/system/pmsapp-proxmox-backups@.service, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/guests/pmsapp-proxmox-finish.service, dst: /usr/lib/systemd/system/pmsapp-proxmox-finish.service, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/guests/pmsapp-proxmox-prove.service, dst: /usr/lib/systemd/system/pmsapp-proxmox-prove.service, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/guests/pmsapp-proxmox-prove.timer, dst: /usr/lib/systemd/system/pmsapp-proxmox-prove.timer, file_info: {mode: 0o644}}
  - {src: ../pmsapp-proxmox-prove.timer, dst: /usr/lib/systemd/system/timers.target.wants/pmsapp-proxmox-prove.timer, type: symlink}
  # Schedules freeze guests (plugin/proxmox/freeze/DESIGN.md).
  - {src: plugin/proxmox/freeze/freeze, dst: /usr/lib/pmsapp-proxmox/freeze, file_info: {mode: 0o755}}
  - {src: plugin/proxmox/lib/PmsApp/Freeze/Agent.pm, dst: /usr/share/perl5/PmsApp/Freeze/Agent.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Freeze/Filesystems.pm, dst: /usr/share/perl5/PmsApp/Freeze/Filesystems.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Freeze/Guest.pm, dst: /usr/share/perl5/PmsApp/Freeze/Guest.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Freeze/Poll.pm, dst: /usr/share/perl5/PmsApp/Freeze/Poll.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Freeze/Record.pm, dst: /usr/share/perl5/PmsApp/Freeze/Record.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Freeze/Service.pm, dst: /usr/share/perl5/PmsApp/Freeze/Service.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Freeze/Thaw.pm, dst: /usr/share/perl5/PmsApp/Freeze/Thaw.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Freeze/Watchdog.pm, dst: /usr/share/perl5/PmsApp/Freeze/Watchdog.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/freeze/pmsapp-proxmox-freeze.service, dst: /usr/lib/systemd/system/pmsapp-proxmox-freeze.service, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/freeze/pmsapp-proxmox-thaw@.service, dst: /usr/lib/systemd/system/pmsapp-proxmox-thaw@.service, file_info: {mode: 0o644}}
  # The order of starts and stops (docs/adr/order-on-proxmox.md).
  - {src: plugin/proxmox/order/order, dst: /usr/lib/pmsapp-proxmox/order, file_info: {mode: 0o755}}
  - {src: plugin/proxmox/order/pmsapp-proxmox.service, dst: /usr/lib/systemd/system/pmsapp-proxmox.service, file_info: {mode: 0o644}}
  - {src: ../pmsapp-proxmox.service, dst: /usr/lib/systemd/system/multi-user.target.wants/pmsapp-proxmox.service, type: symlink}
  - {src: plugin/proxmox/order/pmsapp-proxmox-start.service, dst: /usr/lib/systemd/system/pmsapp-proxmox-start.service, file_info: {mode: 0o644}}
  - {src: ../pmsapp-proxmox-start.service, dst: /usr/lib/systemd/system/multi-user.target.wants/pmsapp-proxmox-start.service, type: symlink}
  - {src: plugin/proxmox/lib/PmsApp/Boot/Backoff.pm, dst: /usr/share/perl5/PmsApp/Boot/Backoff.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Boot/Disks.pm, dst: /usr/share/perl5/PmsApp/Boot/Disks.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Boot/HaRecovery.pm, dst: /usr/share/perl5/PmsApp/Boot/HaRecovery.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Boot/Queue.pm, dst: /usr/share/perl5/PmsApp/Boot/Queue.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Boot/Start.pm, dst: /usr/share/perl5/PmsApp/Boot/Start.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/lib/PmsApp/Boot/Tasks.pm, dst: /usr/share/perl5/PmsApp/Boot/Tasks.pm, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/order/late-start, dst: /usr/lib/pmsapp-proxmox/late-start, file_info: {mode: 0o755}}
  - {src: plugin/proxmox/order/pmsapp-proxmox-late-start.service, dst: /usr/lib/systemd/system/pmsapp-proxmox-late-start.service, file_info: {mode: 0o644}}
  - {src: ../pmsapp-proxmox-late-start.service, dst: /usr/lib/systemd/system/multi-user.target.wants/pmsapp-proxmox-late-start.service, type: symlink}
  - {src: plugin/proxmox/order/pve-guests-start.conf, dst: /usr/lib/systemd/system/pve-guests.service.d/10-pmsapp.conf, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/order/pve-guests.conf, dst: /usr/lib/systemd/system/pve-guests.service.d/pmsapp.conf, file_info: {mode: 0o644}}
  - {src: plugin/proxmox/order/pmsapp.conf, dst: /usr/lib/systemd/system/pmsapp.service.d/proxmox.conf, file_info: {mode: 0o644}}
  - {src: "${WORK}/copyright", dst: /usr/share/doc/pmsapp-proxmox/copyright, expand: true, file_info: {mode: 0o644}}
deb:
  compression: gzip
  triggers:
    activate_noawait: [pve-api-updates] # Proxmox's services load the plugin anew
