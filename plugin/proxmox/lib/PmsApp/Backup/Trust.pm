package PmsApp::Backup::Trust;

# Which settings from a backup give a guest nothing of its host. All others are taken only if the admin agrees.

use strict;
use warnings;

my @BOTH = qw(arch cores cpulimit cpuunits description memory meta nameserver netN onboot ostype protection
    searchdomain startup tags template);

# The values that are harmless, by the type of the guest and the key. N stands for a number. Proxmox itself checks the
# form of each value when it reads the file. A test compares the keys with a dated list of Proxmox' keys.
our %HARMLESS = (
    qemu => {
        (map { $_ => qr/./ } @BOTH, qw(acpi affinity agent allow-ksm amd-sev audioN autostart balloon bios boot
            bootdisk cipassword citype ciupgrade ciuser cpu freeze hotplug hugepages intel-tdx ipconfigN keephugepages
            keyboard kvm localtime machine migrate_downtime migrate_speed name numa numaN reboot scsihw shares
            smbiosN smp sockets spice_enhancements sshkeys startdate tablet tdf vcpus vga vmgenid vmstatestorage
            watchdog)),
        serialN => qr/\Asocket\z/,
        usbN => qr/\A(?:host=)?spice(?:,usb3=[01])?\z/,
        rngN => qr{\A(?:(?:(?:source=)?/dev/u?random|max_bytes=\d+|period=\d+)(?:,|\z))+\z},
    },
    lxc => {
        (map { $_ => qr/./ } @BOTH, qw(cmode console debug entrypoint env hostname swap timezone tty unprivileged
            lxc.environment.runtime lxc.init.cwd lxc.init.gid lxc.init.groups lxc.init.uid lxc.signal.halt)),
        features => qr/\A(?:(?:nesting|keyctl)=[01](?:,|\z))+\z/,
    },
);

sub is_harmless {
    my ($type, $key, $value) = @_;
    return 0 if $key ne lc($key);
    my $values = $HARMLESS{$type}->{ $key =~ s/\d+\z/N/ar };
    return $values && $value =~ $values;
}

1;
