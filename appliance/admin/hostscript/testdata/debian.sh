#!/bin/sh
# Stands in for the further commands of a Debian guest that becomes a file server, in the same way as standin.sh. The
# file "label" in $ROOT/state has the label of the LUN's file system, and the folder "server" there has the files of a
# server that the LUN contains.
set -eu
program=${0##*/}
{ printf '%s\037' "$program" "$@" && echo; } >>"$ROOT/calls"
cd "$ROOT/state"

case "$program $*" in
  'id -u') echo 0 ;;
  'uname -n') echo files-of-the-whole-office.example.com ;;
  'dpkg-query -W '*) grep -qxF "$4" packages && echo installed ;;
  'apt-get install --yes --no-install-recommends '*) shift 3 && printf '%s\n' "$@" >>packages ;;
  'cmp -s -n '*) exec "$ROOT/bin/real-cmp" -s -n "$3" content "$5" ;;
  'mkfs.xfs '*) echo XFSB >content && echo "$4" >label ;;
  'blkid --probe '*) cat label ;;
  'mountpoint -q '*) [ -e mounted ] ;;
  'mount -o '*) [ ! -e server ] || cp -r server "$4" ;;
  'mount '*) : >mounted && { [ ! -e server ] || cp -r server "$1"; } ;;
  'umount '*) rm -rf "${1:?}/server" ;;
  'pdbedit --list') cat samba-users ;;
  'testparm '*) sed -n 's/^ *netbios name = //p' "$ROOT/srv/files/server/smb.conf" ;;
  'apt-get update' | 'xfs_io '* | 'chown '* | 'setfattr '* | 'xfs_growfs '* | 'sync'*) ;;
  'pmsapp-people before-start '*) ;;
  *) echo "$program $*" >>"$ROOT/unknown" && exit 2 ;;
esac
