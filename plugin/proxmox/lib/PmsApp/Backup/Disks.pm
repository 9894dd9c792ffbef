package PmsApp::Backup::Disks;

# Makes the disks of a plan, for a restore or for a proof. It overwrites none, and goes on when it is repeated.

use strict;
use warnings;

use PmsApp::Backup::Cache;
use PmsApp::Backup::Log;
use PmsApp::Backup::Overlay;
use PmsApp::Backup::Replicas;
use PmsApp::Backup::Run;
use PmsApp::Deadline;
use PmsApp::Images;
use PmsApp::Storage;

# look_at compares a disk of a plan with the storage, and decides how the guest gets it. A disk from a recovery point
# is a clone, which is whole at once, and so needs no overlay.
sub look_at {
    my ($plan, $entry, $options) = @_;
    my ($disk, $source) = @$entry{qw(disk source)};
    my $overlay = PmsApp::Backup::Overlay::of($disk);
    my ($v, $above) = map { scalar($_->find) } $disk, $overlay;
    my $has_writes = PmsApp::Backup::Overlay::has_writes($above);
    die "another guest runs from the backup of $disk->{name}: repeat the command after pmsapp-guests finish\n"
        if $has_writes && $disk->{vmid} ne $plan->{id};
    my $is_other = $v && !PmsApp::Backup::Run::is_from($v, $source)
        || $has_writes && PmsApp::Backup::Overlay::source($above)->{backup} ne $source->{backup};
    die "the storage has a disk $disk->{name} that is not from this run: choose another number with --as, or use the "
        . "disk as it is with --keep-disks\n"
        if $is_other && !$options->{'keep-disks'} && !$entry->{is_kept};
    $entry->{is_needed} = !$is_other && (!$v || $v->{restoring});
    $entry->{has_writes} = $has_writes;
    my $is_point = $plan->{guest}->{is_point};
    my $is_live = $entry->{is_needed} && $options->{live} && !$is_point;
    $entry->{overlay} = $overlay if $has_writes || $is_live && $plan->may_run_from_backup($entry);
    $entry->{comes_later} = $is_live && !$options->{replace} && $entry->{key} =~ /\Aunused/;
    if ($entry->{overlay}) {
        $entry->{own_cache} = $entry->{options}->{cache};
        $entry->{options}->{cache} = PmsApp::Backup::Cache::MODE;
        # With this Proxmox refuses the overlay on a host whose older plugin would take it for a raw disk.
        $entry->{options}->{format} = 'qcow2';
    }
    $entry->{volname} = $entry->{overlay} ? $overlay->{name}
        : PmsApp::Storage::template_of($v && PmsApp::Storage::parent($disk->{prefix}, $v)) . $disk->{name};
    my $how = $entry->{overlay} ? 'runs from its backup' : !$entry->{is_needed} ? 'is there already'
        : $is_point ? 'is cloned from the recovery point' : 'from its backup';
    $how .= ', in the background: pmsapp status shows the progress' if $entry->{comes_later};
    PmsApp::Backup::Log::line("  $entry->{key}: $disk->{storeid}:$disk->{name} $how");
    return;
}

# begin has the disks restored, and makes the overlays. A copy for a proof has no disks below its overlays, and
# needs only one replica.
sub begin {
    my ($plan, $options) = @_;
    my $most = $plan->{is_copy} ? 1 : undef;
    for my $entry (sort { $a->{source}->{size} <=> $b->{source}->{size} } @{ $plan->{disks} }) {
        my ($disk, $source, $overlay) = @$entry{qw(disk source overlay)};
        make_overlay($overlay, $source, $most, $options) if $overlay && !$entry->{has_writes};
        PmsApp::Backup::Cache::remember($overlay, $entry->{own_cache}) if $overlay;
        next if !$entry->{is_needed} || $overlay && $plan->{is_copy};
        my $fitted = PmsApp::Backup::Replicas::fitted($disk, $most);
        PmsApp::Backup::Run::begin($fitted, $source, scratch => $overlay || $plan->{is_copy}, %$options{'incomplete'});
        my ($has, $wants) = map { PmsApp::Backup::Replicas::wanted($_) } $fitted, $disk;
        PmsApp::Backup::Log::line("$disk->{name} gets only $has of $wants replicas. When more nodes work, add one: "
            . "pmsapp volume replica add $disk->{volume}")
            if $has < $wants && !$plan->{is_copy};
        PmsApp::Backup::Replicas::log_missing($disk);
    }
    return;
}

# make_overlay makes an overlay with at most $most replicas, in place of one that an interruption has left unfinished.
sub make_overlay {
    my ($overlay, $source, $most, $options) = @_;
    my $first = '';
    my $error = PmsApp::Deadline::attempt(
        sub { $first = PmsApp::Backup::Run::first_part($overlay, $source, PmsApp::Backup::Overlay::CLUSTER) });
    die $error if $error && !($source->{is_damaged} && $options->{incomplete});
    PmsApp::Backup::Overlay::discard($overlay);
    PmsApp::Images::create_volume(PmsApp::Backup::Replicas::fitted($overlay, $most),
        PmsApp::Backup::Overlay::bytes_for($source), 1);
    PmsApp::Backup::Overlay::prepare($overlay, $source, $first);
    return;
}

# is_usable tells whether all disks are whole that the guest has to wait for.
sub is_usable {
    my ($plan) = @_;
    for my $entry (grep { !$_->{overlay} && !$_->{comes_later} && !$_->{is_whole} } @{ $plan->{disks} }) {
        my ($disk, $v) = ($entry->{disk}, $entry->{disk}->get);
        $entry->{source}->{is_damaged} = $v->{restoring} && $v->{restoring}->{state} eq 'failed';
        if (my $state = PmsApp::Backup::Run::waits_for($v)) {
            PmsApp::Backup::Log::progress($disk->{name}, $state);
            return 0;
        }
        $disk->post(undef, 'keep') if $v->{scratch} && !$plan->{is_copy};
        $entry->{is_whole} = 1;
    }
    return 1;
}

1;
