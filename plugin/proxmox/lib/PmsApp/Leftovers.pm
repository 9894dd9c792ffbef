package PmsApp::Leftovers;

# Proxmox activates and mounts disks and snapshots, and often does not undo that. This module ends such leftovers, on
# any host, before a change that they would hinder. It refuses the change if the disk is really in use.
# plugin/proxmox/DESIGN.md says how it tells the two apart.

use strict;
use warnings;

use JSON ();
use List::Util qw(any max uniq);
use POSIX ();

use PmsApp::Deadline;
use PmsApp::Device;
use PmsApp::Disk;
use PmsApp::Peers;

# The label of a volume with the iSCSI names of the last hosts that have made a device of it, and how many it keeps.
use constant { LABEL => 'devices-on', REMEMBERED => 8 };

# For how many seconds a session may stay after its host has logged out, or its process has ended.
use constant GRACE => 3;

# For how many seconds after a failover a host that uses a disk may have no session yet.
use constant RECONNECT => 35;

# How many seconds of a method's time are kept for the change itself.
use constant RESERVE => 5;

# note_device records at the volume $v that this host makes a device of it, or of one of its snapshots.
sub note_device {
    my ($disk, $v) = @_;
    my @hosts = uniq(devices_on($v), PmsApp::Device::initiator());
    shift(@hosts) while @hosts > REMEMBERED;
    $disk->label($v, LABEL, "@hosts");
    return;
}

sub devices_on {
    my ($v) = @_;
    return split(' ', $v->{labels}->{ +LABEL } // '');
}

# before_change frees a disk for a rollback or a new name. Exports of its snapshots do not hinder those. If machines
# are logged in of which nothing is known, the cluster refuses the change.
sub before_change {
    my ($disk) = @_;
    my $v = free_disk($disk) // return;
    my $until = PmsApp::Deadline::now() + GRACE;
    while ($v && logged_in($v) && PmsApp::Deadline::now() < $until && PmsApp::Deadline::pause(0.2)) {
        $v = with_sessions($disk);
    }
    return;
}

# before_deletion frees a disk and all its snapshots. It returns the volume, or undef if there is none.
sub before_deletion {
    my ($disk) = @_;
    my $v = free_disk($disk);
    free_snapshots($disk, $v, @{ $disk->find('snapshots') // [] }) if $v;
    return $v;
}

# before_snapshot_deletion frees a snapshot. It returns the snapshot, or undef if there is none.
sub before_snapshot_deletion {
    my ($disk, $snap) = @_;
    my $snapshot = $disk->find('snapshots', $snap);
    free_snapshots($disk, $disk->get, $snapshot) if $snapshot && $snapshot->{export};
    return $snapshot;
}

# free_snapshots ends the exports of snapshots, after all hosts have given up their devices of them.
sub free_snapshots {
    my ($disk, $v, @snapshots) = @_;
    my @exported = grep { $_->{export} } @snapshots or return;
    my @targets = map { (PmsApp::Disk::place_of($_))[0] } @exported;
    PmsApp::Device::release($_) for @targets;
    my $me = PmsApp::Device::initiator();
    PmsApp::Peers::release(@targets) if any { $_ ne $me } devices_on($v);
    $disk->remove('snapshots', $_->{name}, 'export') for @exported;
    return;
}

# free_disk ends the sessions with a disk that are left over, and dies if one is in use. It returns the volume with the
# sessions of which nothing is known, or undef if there is no volume.
sub free_disk {
    my ($disk) = @_;
    my $v = end_sessions($disk);
    return $v if !unsettled($v);
    my $guest = PmsApp::Peers::possible_user($disk) // return $v;
    while (my $seconds = unsettled($v)) {
        die "disk '$disk->{volname}' may be in use: pmsApp has just interrupted its sessions, and guest $guest may be "
            . 'about to connect again. Try again in ' . POSIX::ceil($seconds) . " seconds.\n"
            if $seconds + RESERVE > PmsApp::Deadline::remaining();
        PmsApp::Deadline::pause(0.5);
        my %known = map { $_ => 1 } logged_in($v);
        $v = with_sessions($disk) // return;
        $v = end_sessions($disk) if any { !$known{$_} } logged_in($v);
    }
    return $v;
}

# unsettled returns for how many more seconds the sessions of a volume may lack a host that uses it.
sub unsettled {
    my ($v) = @_;
    return $v && defined($v->{resumed_seconds}) ? max(0, RECONNECT - $v->{resumed_seconds}) : 0;
}

# end_sessions is free_disk for the sessions that the cluster has at this moment.
sub end_sessions {
    my ($disk) = @_;
    PmsApp::Device::release($disk->target);
    my $v = with_sessions($disk) // return;
    my $me = PmsApp::Device::initiator();
    my %answered = ($me => 'this host');
    %answered = (PmsApp::Peers::release($disk->target), %answered)
        if any { $_ ne $me } logged_in($v), unsettled($v) ? devices_on($v) : ();
    my $until = PmsApp::Deadline::now() + GRACE;
    while (my ($user) = grep { $answered{$_} } logged_in($v)) {
        die "disk '$disk->{volname}' is in use: a guest or another program on $answered{$user} has opened it\n"
            if PmsApp::Deadline::now() > $until || !PmsApp::Deadline::pause(0.2);
        $v = with_sessions($disk) // return;
    }
    return logged_in($v) ? shut_out($disk, $v) : $v;
}

# shut_out deals with the sessions of hosts that cannot be asked. Proxmox uses a container's disks only on the host that
# has the container. So if that is this host, the devices of others are left over, and these hosts lose their access.
# They get it back when they activate the disk.
sub shut_out {
    my ($disk, $v) = @_;
    my $guest = PmsApp::Peers::guest($disk->{vmid});
    die "disk '$disk->{volname}' may be in use: its guest is on host $guest->{elsewhere}, which does not answer, and "
        . join(', ', logged_in($v)) . " is logged in\n"
        if $guest->{elsewhere};
    my $user = PmsApp::Peers::possible_user($disk);
    die "disk '$disk->{volname}' may be in use: guest $user may be running with it, and "
        . join(', ', logged_in($v)) . " is logged in\n"
        if defined($user);
    my %has_device = map { $_ => 1 } $guest->{is_vm} ? () : devices_on($v);
    my %left_over = map { $_ => 1 } grep { $has_device{$_} } logged_in($v) or return $v;
    my $lun = $v->{lun};
    return $v if !$lun || !@{ $lun->{initiators} }; # An admin has opened the disk to all hosts.
    $disk->{client}->call('POST', '/v1/luns', {
        volume => $disk->{volume},
        initiators => [uniq(PmsApp::Device::initiator(), grep { !$left_over{$_} } @{ $lun->{initiators} })],
        (map { $_ => $lun->{$_} } grep { $lun->{$_} } qw(chap_user paths)),
        change => JSON::true,
    });
    warn "$_ was still logged in to disk '$disk->{volname}', and could not be asked by ssh. It was cut off. Log it out "
        . 'there: iscsiadm --mode node --targetname ' . $disk->target . " --logout\n"
        for sort keys %left_over;
    return with_sessions($disk);
}

sub with_sessions {
    my ($disk) = @_;
    return $disk->{client}->call('GET', $disk->url . '?sessions=1', undef, missing => 1);
}

# logged_in returns the iSCSI names that have sessions with a volume.
sub logged_in {
    my ($v) = @_;
    my @names = uniq(sort map { lc($_->{initiator}) } @{ $v->{sessions} // [] });
    return @names;
}

1;
