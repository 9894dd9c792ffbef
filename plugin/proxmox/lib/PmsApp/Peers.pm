package PmsApp::Peers;

# The other hosts of the Proxmox cluster. They are asked by ssh, which Proxmox sets up between its hosts for migrations.

use strict;
use warnings;

use JSON ();

use PVE::Cluster;
use PVE::INotify;
use PVE::SSHInfo;
use PVE::Tools;

use PmsApp::Deadline;
use PmsApp::Device;
use PmsApp::GuestFile;

# How many seconds a host has for its answer.
use constant PATIENCE => 15;

# guest tells what Proxmox knows of a guest: `is_vm`, and in `elsewhere` the name of its host if that is another one.
sub guest {
    my ($vmid) = @_;
    my $guest = PVE::Cluster::get_vmlist()->{ids}->{$vmid} // return {};
    return {
        is_vm => $guest->{type} eq 'qemu',
        elsewhere => $guest->{node} eq PVE::INotify::nodename() ? undef : $guest->{node},
    };
}

# possible_user returns the number of a guest that may be running with a disk, or undef. That is the disk's own guest,
# or one whose configuration names the disk. A guest on another host always counts as running. A container on this host
# never does, because the kernel tells whether it uses the disk.
sub possible_user {
    my ($disk) = @_;
    my $all = PVE::Cluster::get_vmlist()->{ids} // {};
    for my $vmid (sort { $a <=> $b } keys %$all) {
        my ($node, $type) = @{ $all->{$vmid} }{qw(node type)};
        next if $node eq PVE::INotify::nodename() && !-e "$PmsApp::Device::root/var/run/qemu-server/$vmid.pid";
        return $vmid if $vmid == $disk->{vmid};
        my $file = "/etc/pve/nodes/$node/" . ($type eq 'qemu' ? 'qemu-server' : $type) . "/$vmid.conf";
        my $conf;
        PmsApp::Deadline::attempt(sub { $conf = PmsApp::GuestFile::find_content($file) });
        return $vmid if !defined($conf) || $conf =~ m{\b\Q$disk->{storeid}\E:(?:\S+/)?\Q$disk->{name}\E(?:,|$)}m;
    }
    return;
}

# release has all other hosts that are online give up their devices of some targets, and dies if one of them uses such
# a device. It returns the iSCSI names of the hosts that have answered, each with its name for people.
sub release {
    my (@targets) = @_;
    my $members = PVE::Cluster::get_members() // {};
    my %answered;
    for my $host (grep { $_ ne PVE::INotify::nodename() && $members->{$_}->{online} } sort keys %$members) {
        my $answer = ask($host, @targets) // next;
        die "on host $host: $answer->{error}" if $answer->{error};
        $answered{ $answer->{initiator} } = "host $host";
    }
    return %answered;
}

# ask returns the answer of a host, or nothing if it cannot be reached.
sub ask {
    my ($host, @targets) = @_;
    my ($output, $answer) = ('', undef);
    my $error = PmsApp::Deadline::attempt(sub {
        my $ssh = PVE::SSHInfo::ssh_info_to_command(PVE::SSHInfo::get_ssh_info($host), '-o', 'ConnectTimeout=5');
        $output = PmsApp::Deadline::within(PATIENCE, sub {
            PmsApp::Deadline::run(@$ssh, 'perl', '-MPmsApp::Peers', '-e', 'PmsApp::Peers::answer', @targets);
        });
        $answer = JSON->new->decode(($output =~ /^(\{.*\})$/m)[0] // '');
    });
    warn "host $host cannot be asked whether it uses a disk: $error" if $error;
    return $answer;
}

# answer is the program that runs on the other host. Its arguments are the targets. It answers before the asking host
# gives up, so that a file system that is slow to unmount does not count as a host that is away.
sub answer {
    my @targets = map { /^(iqn\.[\w.:-]+)$/a ? $1 : die "'$_' is no target\n" } @ARGV;
    my $error = PmsApp::Deadline::attempt(sub {
        PmsApp::Deadline::within(PATIENCE / 2, sub { PmsApp::Device::release($_) for @targets });
    });
    print JSON->new->canonical->encode({ initiator => PmsApp::Device::initiator(), error => $error }), "\n";
    return;
}

1;
