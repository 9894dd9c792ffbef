package PmsApp::Device;

# The block device of a disk on this host, for containers: QEMU needs none. open-iscsi logs in to the disk's target, and
# the device is found by its serial number. So it is never another disk's, whatever name or number it has.

use strict;
use warnings;

use Fcntl qw(O_EXCL O_RDONLY);
use IO::Socket::IP;
use List::Util qw(first);

use PmsApp::Deadline;

our $root = ''; # tests have a directory with their own sys and dev

# The names that open-iscsi has for the timers of pmsApp's API.
my %TIMERS
    = (login_timeout => 'login_timeout', noop_interval => 'noop_out_interval', noop_timeout => 'noop_out_timeout');

# answers tells whether a portal takes connections.
sub answers {
    my ($host, $port) = $_[0] =~ /^\[?(.*?)\]?:(\d+)$/;
    my $socket;
    PmsApp::Deadline::bounded(2, sub { $socket = IO::Socket::IP->new(PeerHost => $host, PeerPort => $port) });
    return defined($socket);
}

# initiator is the iSCSI name of this host.
sub initiator {
    require PVE::Tools;
    my $text = '';
    PmsApp::Deadline::attempt(sub { $text = PVE::Tools::file_get_contents('/etc/iscsi/initiatorname.iscsi') });
    my ($name) = $text =~ /^InitiatorName=(\S+)/m
        or die "this host has no name for iSCSI: apt install open-iscsi makes one\n";
    return lc($name);
}

# attach logs in to a target if this host has no session with it, and returns the path of the device with a serial
# number. If the cluster has not told the number, the host logs in anew, and takes the only device of the target.
# $is_home says that the portal is at a home address, and $timers is what the volume's export says about timers.
sub attach {
    my ($portal, $target, $serial, $is_home, $timers) = @_;
    if (!defined($serial) || !(devices($target) // {})->{$serial}) {
        detach($target); # a session from before another disk got this name
        my @record = ('--mode', 'node', '--targetname', $target, '--portal', $portal);
        iscsiadm(@record, '--op', 'new');
        # Proxmox activates a container's disks when it starts, and this host must not do so when it boots.
        iscsiadm(@record, '--op', 'update', '--name', 'node.startup', '--value', 'manual');
        # A container waits for a cluster that is away, as a virtual machine does.
        iscsiadm(@record, '--op', 'update', '--name', 'node.session.timeo.replacement_timeout', '--value', '-1');
        # An exclusive disk has one connection, whatever iscsid.conf says.
        iscsiadm(@record, '--op', 'update', '--name', 'node.session.nr_sessions', '--value', '1');
        # Another node takes a home address before this host notices the loss of its connection.
        iscsiadm(@record, '--op', 'update', '--name', 'node.session.iscsi.DefaultTime2Wait', '--value', '0') if $is_home;
        iscsiadm(@record, '--op', 'update', @$_) for timer_settings(@{ $timers // [] });
        iscsiadm(@record, '--login');
    } else {
        resized($target); # The session may be left over from before another host has made the disk larger.
    }
    for (1 .. 100) { # the kernel looks for devices after the login
        my $devices = devices($target) // {};
        my ($name) = defined($serial) ? $devices->{$serial} : values %$devices;
        if (defined($name) && -e "$root/dev/$name") {
            be_patient($name);
            return "$root/dev/$name";
        }
        PmsApp::Deadline::pause(0.1) or last;
    }
    die "this host has logged in to $target, but the disk's device has not appeared\n";
}

# timer_settings returns the arguments of iscsiadm for each timer that an admin has tuned for this host.
sub timer_settings {
    my (@timers) = @_;
    my $own = first { !defined($_->{initiator}) || $_->{initiator} eq initiator() } @timers or return;

    my @settings;
    for my $key (sort keys %TIMERS) {
        my ($seconds) = ($own->{$key} // '') =~ /\A(\d+)\z/a or next;
        push @settings, ['--name', "node.conn[0].timeo.$TIMERS{$key}", '--value', $seconds];
    }
    return @settings;
}

# be_patient lets the commands of a device take a day, as docs/HOSTS.md advises for Linux. Otherwise the kernel fails
# them when their volume has waited for three minutes.
sub be_patient {
    my ($name) = @_;
    my $file = "$root/sys/block/$name/device/timeout";
    my $written = open(my $fh, '>', $file);
    $written &&= print({$fh} "86400\n") && close($fh);
    warn "cannot write $file, so the container will not wait long for its disk: $!\n" if !$written;
    return;
}

# detach logs out of a target. It refuses that while a device is mounted, because the file system would lose what it has
# not written yet.
sub detach {
    my ($target) = @_;
    my $devices = devices($target) // return;
    for my $name (sort values %$devices) {
        die "/dev/$name is still in use on this host: it is $target\n" if held($name);
    }
    iscsiadm('--mode', 'node', '--targetname', $target, '--logout');
    iscsiadm('--mode', 'node', '--targetname', $target, '--op', 'delete');
    return;
}

# release is `detach` for a target that Proxmox has forgotten. It first unmounts the devices where Proxmox mounts the
# disks of stopped containers. That writes what the file system still has, and fails while a program uses it. A running
# container has mounts of its own, which stay, so `detach` refuses its disk. A device that a program has open is refused,
# too: swtpm uses the state of a TPM without a mount.
sub release {
    my ($target) = @_;
    for my $name (sort values %{ devices($target) // {} }) {
        for my $place (reverse(mounts($name))) {
            next if $place !~ m{^(?:/var/lib/lxc/\d+/|/mnt/vzsnap\d)} || !grep { $_ eq $place } mounts($name);
            PmsApp::Deadline::run('umount', '--recursive', $place);
        }
        my $until = PmsApp::Deadline::now() + 2; # udev opens a device for a moment after it has changed.
        while (my $pid = opener($name)) {
            die "/dev/$name is still in use on this host, by process $pid: it is $target\n"
                if PmsApp::Deadline::now() > $until || !PmsApp::Deadline::pause(0.2);
        }
    }
    detach($target);
    return;
}

# opener returns the number of a process that has a device open, or nothing.
sub opener {
    my ($name) = @_;
    for my $file (glob("$root/proc/[0-9]*/fd/*")) {
        next if (readlink($file) // '') ne "$root/dev/$name";
        my ($pid) = $file =~ m{/(\d+)/fd/\d+$};
        return $pid;
    }
    return;
}

# mounts returns where a device is mounted, in the order of mounting.
sub mounts {
    my ($name) = @_;
    my @places = content("$root/proc/self/mounts") =~ m{^\Q$root/dev/$name\E (\S+) }mg;
    return map { s/\\([0-7]{3})/chr(oct($1))/ger } @places;
}

# held tells whether a file system, in any container, or another part of the kernel has a device.
sub held {
    my ($name) = @_;
    return !sysopen(my $device, "$root/dev/$name", O_RDONLY | O_EXCL) && $!{EBUSY};
}

# resized has the kernel read the new size of a disk, if this host has a device for it.
sub resized {
    my ($target) = @_;
    iscsiadm('--mode', 'node', '--targetname', $target, '--rescan') if devices($target);
    return;
}

# devices returns the names of a target's devices by their serial numbers, such as { '3f0c...' => 'sdb' }. It returns
# undef if this host has no session with the target.
sub devices {
    my ($target) = @_;
    my $devices;
    for my $session (glob("$root/sys/class/iscsi_session/session*")) {
        next if content("$session/targetname") ne "$target\n";
        $devices //= {};
        for my $block (glob("$session/device/target*/*/block/*")) {
            my ($serial) = content("$block/device/vpd_pg80") =~ /^.{4}([\w-]+)/s or next; # a header of 4 bytes
            ($devices->{$serial}) = $block =~ m!/(\w+)$!;
        }
    }
    return $devices;
}

# content returns what a file has. What the kernel has just removed counts as empty.
sub content {
    my ($file) = @_;
    open(my $fh, '<:raw', $file) or return '';
    local $/;
    return <$fh> // '';
}

sub iscsiadm {
    PmsApp::Deadline::run('iscsiadm', @_);
    return;
}

1;
