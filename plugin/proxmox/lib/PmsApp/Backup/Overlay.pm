package PmsApp::Backup::Overlay;

# An overlay keeps what a guest writes while it runs from a backup. It is a qcow2 image in a volume, whose labels name
# the backup. plugin/proxmox/guests/DESIGN.md says why the plugin refuses what it does here.

use strict;
use warnings;

use File::Temp ();
use JSON ();
use List::Util qw(any);

use PmsApp::Access;
use PmsApp::Backup::Cache;
use PmsApp::Backup::Run;
use PmsApp::Deadline;
use PmsApp::Disk;
use PmsApp::GuestFile;

# systemd listens here, and starts `pmsapp-guests serve` for each connection.
use constant SOCKET => '/run/pmsapp-proxmox/backups.sock';

# The size of a cluster of qcow2.
use constant CLUSTER => 64 << 10;

# The labels of an overlay, which are the fields of a source of PmsApp::Backup::Run, each after "from-".
my @SOURCE = qw(repository run volume backup size);

# of returns the overlay of a disk, and `below` the disk of an overlay. Neither need exist.
sub of {
    my ($disk) = @_;
    return PmsApp::Disk->new(@$disk{qw(storeid scfg)}, $disk->{name} . PmsApp::Disk::OVERLAY);
}

sub below {
    my ($overlay) = @_;
    return PmsApp::Disk->new(@$overlay{qw(storeid scfg)}, substr($overlay->{name}, 0, -length(PmsApp::Disk::OVERLAY)));
}

# source returns the backup that the volume $v of an overlay covers. It returns nothing until `prepare` has ended.
# A volume from a backup is never an overlay, whatever its name and labels: its header could name any file of the host.
sub source {
    my ($v) = @_;
    return if !$v || $v->{restored_from} || !$v->{labels}->{'from-backup'};
    return { map { $_ => $v->{labels}->{"from-$_"} } @SOURCE };
}

# has_writes tells whether $v is the volume of an overlay whose disk lacks what the guest has written.
sub has_writes {
    my ($v) = @_;
    return source($v) && !$v->{labels}->{merged};
}

# seal returns when the cluster accepts no more writes to the overlay, from any host. It is never undone.
sub seal {
    my ($overlay) = @_;
    my $v = $overlay->get;
    PmsApp::Access->new(@$overlay{qw(storeid scfg)})->change($v->{lun}, read_only => JSON::true) if !is_sealed($v);
    return;
}

sub is_sealed {
    my ($v) = @_;
    return $v && $v->{lun} && $v->{lun}->{read_only};
}

# set_merged is the commit: it records that the disk has all writes of a sealed overlay. It is never undone.
sub set_merged {
    my ($overlay) = @_;
    $overlay->post({ labels => { %{ $overlay->get->{labels} }, merged => 'yes' } }, 'labels');
    return;
}

# bytes_for returns the size of the volume for an overlay. It has room for qcow2's tables, and for what crashes leak.
# It must be larger than the disk for another reason, too. `qm disk move` opens each iSCSI path of a stopped guest as
# raw, and only this size keeps it from copying the qcow2 container as the disk, and then deleting the overlay.
sub bytes_for {
    my ($source) = @_;
    return int($source->{size} * 1.01) + (32 << 20);
}

sub image {
    my ($options) = @_;
    return 'json:' . JSON->new->canonical->encode($options);
}

# prepare makes the new volume of an overlay an image on top of a backup. It has only $first, which is the backup's
# first cluster, or empty. QEMU reads that before it detaches, so no start of the guest waits for the repository.
sub prepare {
    my ($overlay, $source, $first) = @_;
    my $backup = image({ driver => 'raw', file => {
        driver => 'nbd',
        server => { type => 'unix', path => PmsApp::GuestFile::at(SOCKET) },
        export => "$overlay->{storeid}:$overlay->{name}",
        'reconnect-delay' => 86_400,
    } });
    my ($image, $head) = map { File::Temp->new } 1 .. 2;
    PmsApp::Deadline::run(qw(qemu-img create -q -f qcow2 -u -F raw -o), 'cluster_size=' . CLUSTER, '-b', $backup, '--',
        "$image", $source->{size});
    print {$head} $first and close($head) or die "$head cannot be written: $!\n";
    PmsApp::Deadline::run(qw(qemu-img convert -n -S 0 -f raw -O qcow2), "$head",
        image({ driver => 'qcow2', backing => undef, file => { driver => 'file', filename => "$image" } }));
    PmsApp::Deadline::run(qw(qemu-img convert -n -t writethrough -f raw -O raw), "$image",
        image({ driver => 'raw', file => $overlay->blockdev }));
    my %labels = map { ("from-$_" => "$source->{$_}") } @SOURCE;
    $overlay->post({ labels => { %labels, guest => "$overlay->{vmid}" } }, 'labels');
    return;
}

# discard deletes the volume of an overlay, or another one that no guest has open.
sub discard {
    my ($disk) = @_;
    my $v = $disk->find or return;
    $disk->{client}->call('DELETE', PmsApp::Disk::deletion_url($v), undef, missing => 1);
    return;
}

# discard_below deletes the disk that is restored for an overlay with the volume $v.
sub discard_below {
    my ($overlay, $v) = @_;
    my $disk = below($overlay);
    discard($disk) if PmsApp::Backup::Run::is_from($disk->find // {}, source($v));
    return;
}

# refuse dies if a disk is an overlay, or is to get the name of one.
sub refuse {
    my ($volname) = @_;
    die "'$volname' is the name of a disk that runs from a backup. Try again when the disk is restored: "
        . "pmsapp-guests finish waits for that.\n"
        if PmsApp::Disk::is_overlay($volname);
    return;
}

# check_current dies unless a disk has all that its guest has written. $v is its volume, or undef if that is not known.
sub check_current {
    my ($disk, $v) = @_;
    if (PmsApp::Disk::is_overlay($disk->{name})) {
        die "pmsApp does not confirm that '$disk->{name}' is current: run pmsapp-guests finish\n"
            if !has_writes($v) || is_sealed($v);
    } elsif ($v && $v->{restored_from} && has_writes(scalar(of($disk)->find))) {
        die "disk '$disk->{name}' lacks what its guest has written since it started from a backup: "
            . "run pmsapp-guests finish on the guest's host\n";
    }
    return;
}

# check_cache dies if the guest of an overlay would give it a write cache. Proxmox has read the guest's file by now and
# holds its lock, so the service corrects the file for the next attempt.
sub check_cache {
    my ($disk) = @_;
    return if !PmsApp::Disk::is_overlay($disk->{name})
        || PmsApp::Backup::Cache::is_safe(PmsApp::GuestFile->new('qemu', $disk->{vmid}), $disk);
    PmsApp::Deadline::attempt(\&start_service);
    die "'$disk->{name}' runs from a backup, and could lose writes without cache=directsync. pmsapp-guests finish sets "
        . "that, and gives the disk your cache mode when it is restored. Try again in a few seconds.\n";
}

sub start_service {
    PmsApp::Deadline::run(qw(systemctl start --no-block pmsapp-proxmox-finish.service));
    return;
}

# used_by returns the storage and the name of each overlay in the file of a guest. Copies for proofs do not count.
sub used_by {
    my ($file) = @_;
    my $text = $file->text;
    return if index($text, PmsApp::Disk::OVERLAY) < 0 || $file->is_copy;
    return map { [split(/:/, $_, 2)] } grep { /\A[\w.-]+:vm-$file->{id}-/ && PmsApp::Disk::is_overlay($_) }
        map { (PmsApp::GuestFile::drive(@$_))[0] } PmsApp::GuestFile::settings($text);
}

my $next_look = 0;

# keep_going is called by `status`. It starts the service that merges, if a guest of this host has an overlay.
sub keep_going {
    return if PmsApp::Deadline::now() < $next_look;
    $next_look = PmsApp::Deadline::now() + 15;
    PmsApp::Deadline::attempt(sub { start_service() if any { scalar(used_by($_)) } PmsApp::GuestFile::own() });
    return;
}

1;
