package PmsApp::Activation;

# The methods of the plugin by which a host begins and ends to use a disk.

use strict;
use warnings;

use PmsApp::Access;
use PmsApp::Backup::Overlay;
use PmsApp::Boot::HaRecovery;
use PmsApp::Configs;
use PmsApp::Deadline;
use PmsApp::Device;
use PmsApp::Disk;
use PmsApp::Guests;
use PmsApp::Home;
use PmsApp::Leftovers;

# So many seconds are spent on a disk that waits for a node or a pool. High availability starts only four guests at a
# time, so a longer wait would hold back guests whose disks are served.
use constant UNREACHABLE_WAIT => 15;

sub path {
    my ($class, $scfg, $volname, $storeid, $snap) = @_;
    my $disk = PmsApp::Disk->new($storeid, $scfg, $volname);
    my $path = join('/', 'iscsi:/', $disk->portal, $disk->place($snap));
    return wantarray ? ($path, $disk->{vmid}, 'images') : $path;
}

sub qemu_blockdev_options {
    my ($class, $scfg, $storeid, $volname, $machine_version, $options) = @_;
    return PmsApp::Disk->new($storeid, $scfg, $volname)->blockdev($options->{'snapshot-name'});
}

# activate_volume lets this host use a disk, and says on pmsApp's page whose it is. It waits while no node leads, so
# that a guest can start then, too.
sub activate_volume {
    my ($class, $storeid, $scfg, $volname, $snap, $cache, $hints) = @_;
    my $disk = PmsApp::Disk->new($storeid, $scfg, $volname);
    my ($v, $error) = served($disk);
    PmsApp::Backup::Overlay::check_current($disk, $v);
    PmsApp::Backup::Overlay::check_cache($disk);
    if ($error) { # hosts that may use the disk already need nothing else
        die $error if defined($snap);
        warn "${error}The portal answers, so disk '$volname' is used all the same.\n";
        return 1;
    }
    PmsApp::Access->new($storeid, $scfg)->admit($v, $disk->{is_base});
    PmsApp::Guests::name($disk, $v);
    $disk->claim($v) if !defined($snap);
    PmsApp::Access::export_snapshot($disk, $snap) if defined($snap);
    PmsApp::Configs::report($disk) if !defined($snap);
    return 1;
}

# served is `reached`, but also waits until the volume is served. QEMU would hang, and Proxmox would take it for running.
sub served {
    my ($disk) = @_;
    my ($v, $error) = reached($disk);
    my $end = PmsApp::Deadline::now() + UNREACHABLE_WAIT;

    while (my $why = PmsApp::Disk::why_unserved($v)) {
        my $is_hopeless = $v->{state} eq 'waiting' && PmsApp::Deadline::now() >= $end;
        if ($is_hopeless || !PmsApp::Deadline::pause(0.5)) {
            PmsApp::Boot::HaRecovery::note_refusal($disk->{vmid});
            die "disk '$disk->{storeid}:$disk->{volname}' is unavailable: $why. pmsapp status says what to do.\n";
        }

        my ($now) = $disk->{client}->ask('GET', $disk->url, undef, patience => 0);
        $v = $now // $v;
    }
    return ($v, $error);
}

# reached waits until the portal answers, because QEMU does not start without. It returns what the cluster says of the
# volume, or undef and the error if the cluster does not say it.
sub reached {
    my ($disk) = @_;
    my ($v, $refusal, $has_portal);
    while (1) {
        ($v, $refusal) = $disk->{client}->ask('GET', $disk->url, undef, patience => 5);
        die "disk '$disk->{storeid}:$disk->{volname}' does not exist. $refusal->{text}"
            if $refusal && $refusal->{status} == 404;
        $disk->check_active($v);
        if ($has_portal || answers($disk)) {
            return ($v, $refusal && $refusal->{text}) if $has_portal || !$refusal || !$refusal->{passes};
            $has_portal = 1; # A leader may have appeared since the refusal, so the cluster is asked once more.
            next;
        }
        last if !PmsApp::Deadline::pause(0.3);
    }
    PmsApp::Boot::HaRecovery::note_refusal($disk->{vmid});
    die(($refusal ? $refusal->{text} : '') . 'The portal ' . $disk->portal . ' does not answer. Look whether a node of '
        . "pmsApp leads (pmsapp node list), and whether this host reaches that address.\n");
}

# answers tells whether the portal of a disk takes connections. If that is at a home address, and only the virtual address
# does, this host goes on with the virtual one.
sub answers {
    my ($disk) = @_;
    my ($portal, $common) = ($disk->portal, PmsApp::Disk::common_portal($disk->{scfg}));
    return 1 if PmsApp::Device::answers($portal);
    return 0 if $portal eq $common || !PmsApp::Device::answers($common);
    PmsApp::Home::forget($disk->{client});
    return 1;
}

# deactivate_volume leaves the address of a disk as it is: another host may use the disk.
sub deactivate_volume {
    my ($class, $storeid, $scfg, $volname, $snap, $cache) = @_;
    unmap_volume($class, $storeid, $scfg, $volname, $snap);
    PmsApp::Disk->new($storeid, $scfg, $volname)->remove('snapshots', $snap, 'export') if defined($snap);
    return 1;
}

# map_volume makes a disk, or a snapshot of it, a device of this host, and returns the device's path. Proxmox needs one
# for containers. Like a virtual machine, a container starts if only the portal answers.
sub map_volume {
    my ($class, $storeid, $scfg, $volname, $snap, $hints) = @_;
    my $disk = PmsApp::Disk->new($storeid, $scfg, $volname);
    my ($v) = reached($disk);
    my $serial = defined($snap) ? $disk->get('snapshots', $snap)->{id} : $v && $v->{id};
    PmsApp::Leftovers::note_device($disk, $v) if $v;
    my $portal = $disk->portal;
    return PmsApp::Device::attach($portal, ($disk->place($snap))[0], $serial,
        $portal ne PmsApp::Disk::common_portal($scfg), $v && $v->{lun} && $v->{lun}->{timers});
}

# unmap_volume ends what map_volume has done. For other disks it does nothing.
sub unmap_volume {
    my ($class, $storeid, $scfg, $volname, $snap) = @_;
    my $disk = PmsApp::Disk->new($storeid, $scfg, $volname);
    my ($target) = defined($snap) ? PmsApp::Disk::place_of($disk->find('snapshots', $snap) // {}) : $disk->target;
    PmsApp::Device::detach($target) if defined($target);
    return 1;
}

1;
