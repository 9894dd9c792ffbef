#!/bin/bash
# This is the first process of a guest that is a new Debian machine. It becomes systemd.
set -e
export PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root
read -ra words </proc/cmdline
for w in "${words[@]}"; do
	case $w in guest.name=*) name=${w#*=} ;; guest.addr=*) addr=${w#*=} ;; esac
done
ip -batch - <<-END
	addr add $addr/24 dev vec0
	link set vec0 up
END

if [ ! -e /etc/systemd/system/inside.service ]; then
	echo "$name" >/etc/hostname
	printf '127.0.0.1 localhost\n127.0.1.1 %s\n' "$name" >/etc/hosts
	echo "InitiatorName=iqn.2026-11.example:$name" >/etc/iscsi/initiatorname.iscsi
	cat >/etc/systemd/system/inside.service <<-END
		[Service]
		ExecStart=/host/inside serve -addr $addr:7000
		[Install]
		WantedBy=multi-user.target
	END
	systemctl --quiet enable inside
	systemctl --quiet disable multipathd

	# Each process costs this kernel much, so it starts only what a file server needs.
	sed -i '/^ExecStart/s/$/ --subsystem-match=block --sysname-match=ubd*/' \
		/lib/systemd/system/systemd-udev-trigger.service
	find /lib/systemd/system-generators ! -type d ! -name systemd-fstab-generator -delete
	systemctl --quiet mask getty.target e2scrub_reap ldconfig modprobe@ \
		{apt-daily,apt-daily-upgrade,dpkg-db-backup,e2scrub_all,fstrim}.timer \
		systemd-{binfmt,firstboot,journal-flush,journal-catalog-update,modules-load,random-seed,remount-fs,sysctl} \
		systemd-{sysusers,update-done,user-sessions,logind}
	sync
fi

exec /lib/systemd/systemd --unit=multi-user.target
