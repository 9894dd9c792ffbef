# shellcheck shell=sh
# ask_secret reads a secret from the terminal without showing it, and prints it.
ask_secret() {
  command -v stty >/dev/null || fail "this host has no stty to hide the secret while you type it: set $2"
  (: </dev/tty) 2>/dev/null || fail "there is no terminal to ask for the secret: set $2"
  trap 'stty echo </dev/tty' EXIT
  trap 'exit 1' INT TERM
  stty -echo </dev/tty
  printf 'CHAP secret of %s: ' "$1" >/dev/tty
  IFS= read -r typed </dev/tty
  echo >/dev/tty
  [ -n "$typed" ] || fail "the secret is empty"
  printf '%s' "$typed"
}

# secret_line TEXT USER prints a secret without the byte order mark and the line end of its file. Like pmsapp, it
# refuses a further line, and the header of an encrypted file. Blanks stay, because the REST API allows them.
secret_line() {
  line=$(printf '%s\n' "${1#"$(printf '\357\273\277')"}" | awk 'NR == 1 || /[^ \t\r]/ { sub(/\r+$/, ""); print }')
  case $line in
    *'
'* | "\$ANSIBLE_VAULT;"* | '-----BEGIN '* | age-encryption.org/*)
      fail "the secret of $2 must be one line without other text; if it is encrypted, decrypt it first" ;;
    [[:space:]]* | *[[:space:]]) printf 'Note: the secret of %s has a blank at an end\n' "$2" >&2 ;;
  esac
  printf '%s' "$line"
}

read_secrets() {
  SECRET=${PMSAPP_CHAP_SECRET:-} MUTUAL_SECRET=${PMSAPP_MUTUAL_SECRET:-}
  if [ -n "$CHAP_USER" ] && [ -z "$SECRET" ]; then
    SECRET=$(ask_secret "$CHAP_USER" PMSAPP_CHAP_SECRET)
  fi
  if [ -n "$MUTUAL_USER" ] && [ -z "$MUTUAL_SECRET" ]; then
    MUTUAL_SECRET=$(ask_secret "$MUTUAL_USER" PMSAPP_MUTUAL_SECRET)
  fi

  [ -z "$CHAP_USER" ] || SECRET=$(secret_line "$SECRET" "$CHAP_USER")
  [ -z "$MUTUAL_USER" ] || MUTUAL_SECRET=$(secret_line "$MUTUAL_SECRET" "$MUTUAL_USER")
}
