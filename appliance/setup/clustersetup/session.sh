# shellcheck shell=sh
# This begins a session on a machine, as root. The lines that begin with "pmsapp-setup: " are for session.go.
set -e
PATH=$PATH:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin

# The admin's shell may have these for another cluster. The agent may only work on this machine's node.
unset PMSAPP_API PMSAPP_TOKEN_FILE PMSAPP_CONFIG PMSAPP_ACCEPT

exec 9>/run/pmsapp-setup.lock
if ! flock --wait 60 9; then
	echo "another pmsapp setup is working on this machine, or the machine is named twice"
	exit 1
fi

# fits FILE tells whether this machine needs a package.
fits() {
	case $(dpkg-deb --field "$1" Package):$(dpkg-deb --field "$1" Architecture) in
	"pmsapp:$(dpkg --print-architecture)") ;;
	pmsapp-proxmox:all) [ -e /usr/sbin/qm ] ;;
	*) return 1 ;;
	esac
}

if ! command -v pmsapp >/dev/null; then
	echo "pmsapp-setup: missing"
	dir=$(mktemp -d)
	trap 'rm -rf "$dir"' EXIT

	# Each file follows a line with its size, and the size 0 ends the list. Without that end, nothing is installed.
	while read -r size || exit; [ "$size" != 0 ]; do
		file=$(mktemp "$dir/XXXXXX.deb")
		head -c "$size" >"$file"
		fits "$file" || rm "$file"
	done

	if [ -z "$(ls "$dir")" ]; then
		echo "none of the files is the package pmsapp for $(dpkg --print-architecture)"
		exit 1
	fi

	# dpkg must be able to finish if the connection is lost, so it does not write to the connection.
	if ! DEBIAN_FRONTEND=noninteractive apt-get install --yes "$dir"/*.deb </dev/null >"$dir/log" 2>&1 9>&-; then
		tail -n 10 "$dir/log"
		exit 1
	fi

	rm -rf "$dir"
fi

echo "pmsapp-setup: $(pmsapp --version | cut -d , -f 1)"
exec pmsapp setup --agent
