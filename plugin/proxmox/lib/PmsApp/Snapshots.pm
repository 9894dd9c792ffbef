package PmsApp::Snapshots;

# The methods of the plugin that make snapshots, roll back to them, and delete them.

use strict;
use warnings;

use Time::Local ();

use PmsApp::Backup::Overlay;
use PmsApp::Client;
use PmsApp::Deadline;
use PmsApp::Disk;
use PmsApp::Leftovers;

# After a rollback, pmsApp keeps what the disk was for this many seconds.
use constant KEEP_BEFORE => 86_400;

sub volume_snapshot {
    my ($class, $scfg, $storeid, $volname, $snap) = @_;
    PmsApp::Backup::Overlay::refuse($volname);
    my $disk = PmsApp::Disk->new($storeid, $scfg, $volname);
    $disk->{client}->call('POST', '/v1/snapshots', { volumes => [$disk->{volume}], name => $snap });
    return;
}

sub volume_snapshot_info {
    my ($class, $scfg, $storeid, $volname) = @_;
    my $all = PmsApp::Disk->new($storeid, $scfg, $volname)->get('snapshots');
    return {
        map { $_->{name} => { id => $_->{id}, timestamp => seconds($_->{time}), 'virtual-size' => $_->{size} } } @$all
    };
}

# seconds reads a time such as 2026-12-21T08:30:00Z.
sub seconds {
    my ($time) = @_;
    my @t = $time =~ /^(\d+)-(\d+)-(\d+)T(\d+):(\d+):(\d+)/ or return 0;
    my $offset = $time =~ /([+-])(\d\d):(\d\d)\z/ ? "${1}60" * (60 * $2 + $3) : 0;
    return Time::Local::timegm_modern($t[5], $t[4], $t[3], $t[2], $t[1] - 1, $t[0]) - $offset;
}

# A volume can go back to any of its snapshots: newer ones stay.
sub volume_rollback_is_possible {
    my ($class, $scfg, $storeid, $volname, $snap, $blockers) = @_;
    PmsApp::Disk->new($storeid, $scfg, $volname)->find('snapshots', $snap)
        or die "disk '$volname' has no snapshot '$snap'\n";
    return 1;
}

# volume_snapshot_rollback returns when the disk is usable, because Proxmox may start the guest at once. Only the
# beginning has a deadline. After it the cluster goes on whatever happens here, and an error would only leave the guest
# locked, with its other disks not rolled back.
sub volume_snapshot_rollback {
    my ($class, $scfg, $storeid, $volname, $snap) = @_;
    my $disk = PmsApp::Disk->new($storeid, $scfg, $volname);
    my $back = PmsApp::Deadline::within(PmsApp::Client::PATIENCE, sub {
        PmsApp::Leftovers::before_change($disk);
        return $disk->post({}, 'snapshots', $snap, 'restore');
    });
    if ($back->{before}) {
        my (undef, $refusal) =
            $disk->{client}->ask('POST', $disk->url('snapshots', $back->{before}), { expire_seconds => KEEP_BEFORE });
        warn "snapshot '$back->{before}' of '$volname' stays until somebody deletes it: $refusal->{text}"
            if $refusal && $refusal->{status} != 404;
    }
    await_usable($disk);
    return;
}

# await_usable waits until a disk's I/O does not wait. Meanwhile it tells the task's log what the disk waits for.
sub await_usable {
    my ($disk) = @_;
    my ($told, $pause) = (undef, 0.05);
    while (defined(my $state = waits_for($disk))) {
        if (!defined($told) || PmsApp::Deadline::now() - $told >= 3) {
            print {*STDERR} "$disk->{storeid}:$disk->{volname}: $state\n";
            $told = PmsApp::Deadline::now();
        }
        PmsApp::Deadline::pause($pause);
        $pause *= 1.5 if $pause < 0.5;
    }
    return;
}

# waits_for says why a disk is not usable, for example how far it has gone back. It returns nothing if it is usable.
sub waits_for {
    my ($disk) = @_;
    my ($v, $refusal) = $disk->{client}->ask('GET', $disk->url, undef, patience => 5);
    die $refusal->{text} if $refusal && !$refusal->{passes};
    return $refusal->{text} =~ s/\n\z//r if $refusal;
    return if $v->{served} && !$v->{holding};
    my $why = $v->{holding} || $v->{reason} || $v->{state};
    utf8::encode($why);
    return $why;
}

sub volume_snapshot_delete {
    my ($class, $scfg, $storeid, $volname, $snap, $running) = @_;
    my $disk = PmsApp::Disk->new($storeid, $scfg, $volname);
    my $snapshot = PmsApp::Leftovers::before_snapshot_deletion($disk, $snap);
    return if $snapshot && $disk->remove('snapshots', $snapshot->{id});

    warn "snapshot '$snap' of '$volname' did not exist any more\n";
    return;
}

1;
