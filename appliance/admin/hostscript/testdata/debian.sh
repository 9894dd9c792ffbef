#!/bin/sh
# Stands in for the further commands of a Debian guest that becomes a file server, in the same way as standin.sh. The
# file "label" in $ROOT/state has the label of the LUN's file system.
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
  'mount '*) : >mounted ;;
  'pdbedit --list') cat samba-users ;;
  'testparm '*) sed -n 's/^ *netbios name = //p' "$ROOT/srv/files/server/smb.conf" ;;
  'apt-get update' | 'xfs_io '* | 'chgrp '* | 'setfattr '* | 'xfs_growfs '* | 'sync'*) ;;
  *) echo "$program $*" >>"$ROOT/unknown" && exit 2 ;;
esac
