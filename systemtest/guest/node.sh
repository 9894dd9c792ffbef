#!/bin/bash
# This is the first process of a guest that is a node. It installs the package at the first start, and becomes systemd.
set -e
export PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root
read -ra words </proc/cmdline
for w in "${words[@]}"; do
	case $w in guest.name=*) name=${w#*=} ;; guest.addr=*) addr=${w#*=} ;; esac
done
# The second network stands for direct cables.
ip -batch - <<-END
	addr add $addr/24 dev vec0
	addr add 10.78.0.${addr##*.}/24 dev vec0
	link set vec0 up
END
if [ ! -e /usr/bin/pmsapp ]; then
	echo "$name" >/etc/hostname
	dpkg --install /host/pmsapp.deb
	cat >/etc/systemd/system/inside.service <<-END
		[Service]
		ExecStart=/host/inside serve -addr $addr:7000
		[Install]
		WantedBy=multi-user.target
	END
	systemctl enable inside
	# Each process costs this kernel much, so it starts only what a node needs.
	sed -i '/^ExecStart/s/$/ --subsystem-match=block --sysname-match=ubd*/' /lib/systemd/system/systemd-udev-trigger.service
	rm /lib/systemd/system-generators/*
	systemctl --quiet mask {getty,timers}.target pmsapp-{check,disks}.timer e2scrub_reap ldconfig modprobe@ \
		lvm2-monitor blk-availability \
		systemd-{binfmt,firstboot,journal-flush,journal-catalog-update,modules-load,random-seed,remount-fs,sysctl} \
		systemd-{sysusers,update-done,update-utmp,update-utmp-runlevel,user-sessions}
	sync
fi
exec /lib/systemd/systemd --unit=multi-user.target
