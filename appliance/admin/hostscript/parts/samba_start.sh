# shellcheck shell=sh
# These steps run before each start of Samba, because a rollback can undo each of them.
config=${server:?}/smb.conf

mentions() { grep -qiE "^[[:space:]]*$1[[:space:]]*=" "$config"; }

# add_setting SECTION NAME VALUE prints a command of sed. The line comes first in its section, so the admin's lines win.
add_setting() { printf '/^[[:space:]]*\\[%s\\]/I a\\  %s = %s\n' "$1" "$2" "$3"; }

# upgrade_config replaces the values that are still as release 0.8.0 wrote them. It does so once, in one step.
upgrade_config() {
  ! mentions pmsapp:version || return 0

  new_config=$(
    cat <<'END_OF_FILE'
# include samba_smb.conf
END_OF_FILE
  )
  excluded=$(echo "$new_config" | sed -n 's/^ *recycle:exclude = //p')
  excluded_folders=$(echo "$new_config" | sed -n 's/^ *recycle:exclude_dir = //p')

  edit_file "$config" "
s|^(\\s*recycle:exclude\\s*=\\s*)~\\\$\\*, ~\\*\\.tmp, \\.DS_Store|\\1$excluded|
s|^(\\s*recycle:repository\\s*=\\s*)${root:?}/homes/%u/Recycle Bin/common\\s*\$|\\1Recycle Bin/%u|
s|^(\\s*recycle:repository\\s*=\\s*)Recycle Bin\\s*\$|\\1./Recycle Bin|
s|^\\s*recycle:exclude_dir\\s*=|& $excluded_folders,|
$(add_setting global pmsapp:version 2)
$(add_setting global 'acl flag inherited canonicalization' no)
$(add_setting global fruit:veto_appledouble no)
$(add_setting global recycle:exclude_dir "$excluded_folders")
$(mentions 'hide unreadable' || add_setting common 'hide unreadable' yes)"

  for line in "recycle:exclude = $excluded" 'recycle:repository = Recycle Bin/%u'; do
    grep -qF -- "${line#*= }" "$config" || warn "$config keeps your own ${line%% =*}. A new server has: $line"
  done
}

upgrade_volume() {
  upgrade_config

  protected=0490
  [ "$(windows_acl_of "$root/common")" != "$(common_acl $protected)" ] || set_common_acl
  find "$server/private" -name 'bin-of-*' -delete
  make_bins
}

# Samba stores the SID under the server's name, so the new name gets it first. The accounts and ACLs depend on it.
apply_own_name() {
  [ -e "${guest_state:?}/name-of-$1" ] || return 0
  own_name=$(cat "$guest_state/name-of-$1")
  [ "$own_name" != "$(present_name)" ] || return 0

  echo "The server is named $own_name, whatever smb.conf says. To change that, run the set-up script with --name NAME."
  identity=$(net getlocalsid)
  net --option "netbios name = $own_name" setlocalsid "${identity##* }"
  edit_file "$config" "s/^(\\s*netbios\\s*name\\s*=).*/\\1 $own_name/I
$(mentions 'netbios *name' || add_setting global 'netbios name' "$own_name")"
  [ "$own_name" = "$(present_name)" ] || fail "set 'netbios name = $own_name' in the file that $config includes"
}

# before_start ID gets the SCSI id of the volume. Samba must not start with the wrong name or with former passwords. But
# a full disk does not keep it from starting, so the other steps run in a process of their own, which may fail.
before_start() {
  apply_own_name "$1"
  settle_accounts

  exec 9>&-
  "$0" update "$1" || warn "the file server is not up to date: make space, and run 'systemctl restart smbd'"
}

# The id on the volume says that this volume is the server, and no copy of it.
update_volume() {
  upgrade_volume
  [ "$(cat "$server/volume-id" 2>/dev/null)" = "$1" ] || echo "$1" | put_file "$server/volume-id" 644
}
