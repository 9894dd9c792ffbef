package PmsApp::Images;

# The methods of the plugin that create, clone, resize, rename and delete disks.

use strict;
use warnings;

use JSON ();
use List::Util qw(max);
use POSIX ();

use PmsApp::Access;
use PmsApp::Backup::Overlay;
use PmsApp::Class;
use PmsApp::Deadline;
use PmsApp::Device;
use PmsApp::Disk;
use PmsApp::Home;
use PmsApp::Leftovers;

sub alloc_image {
    my ($class, $storeid, $scfg, $vmid, $format, $name, $kib) = @_;
    die "format '$format' is not available: pmsApp has raw disks\n" if ($format // 'raw') ne 'raw';
    die "illegal name '$name': it should begin with 'vm-$vmid-'\n" if $name && $name !~ /^vm-\Q$vmid\E-/;
    $name = state_name($class, $storeid, $scfg, $vmid, $name) if $name && $name =~ /^vm-\d+-state-/;
    $name ||= $class->find_free_diskname($storeid, $scfg, $vmid, 'raw');
    # Proxmox makes and deletes disks for backups and for RAM all day, and nobody wants them back from the trash.
    my $scratch = $name =~ /^vm-\d+-(?:fleece|state)-/;
    create(PmsApp::Disk->new($storeid, $scfg, $name), $kib * 1024, $scratch);
    return $name;
}

# create makes the volume of a disk, and returns it. A scratch volume does not go to the trash when it is deleted.
sub create {
    my ($disk, $bytes, $scratch) = @_;
    PmsApp::Backup::Overlay::refuse($disk->{name});
    return create_volume($disk, $bytes, $scratch);
}

# create_volume is `create`, also for an overlay.
sub create_volume {
    my ($disk, $bytes, $scratch) = @_;
    my %volume = (
        name => $disk->{volume},
        replicas => int($disk->{scfg}->{'pmsapp-replicas'} || 2),
        export => PmsApp::Access->new($disk->{storeid}, $disk->{scfg})->first_export(),
        size => whole_sectors($bytes),
        $scratch ? (scratch => JSON::true) : (),
        PmsApp::Class::of($disk->{scfg}),
    );
    return create_near($disk, '/v1/volumes', \%volume);
}

# whole_sectors rounds a size in bytes up to whole sectors.
sub whole_sectors {
    my ($bytes) = @_;
    return int(max(512, 512 * POSIX::ceil($bytes / 512)));
}

# create_near posts a body that makes a volume, and returns the answer. It asks for a replica beside this host, and does
# without if pmsApp does not know that node.
sub create_near {
    my ($disk, $path, $body) = @_;
    my %preference = PmsApp::Home::preference($disk->{client}, $disk->{scfg});
    if (%preference) {
        my ($answer, $refusal) = $disk->{client}->ask('POST', $path, { %$body, %preference });
        return log_remark($answer) if !$refusal;
        die $refusal->{text} if $refusal->{status} != 404;
    }
    return log_remark($disk->{client}->call('POST', $path, $body));
}

# log_remark writes the remark on a new volume to the task's log, such as that it has one copy. It returns the volume.
sub log_remark {
    my ($volume) = @_;
    warn "pmsApp: $volume->{remark}\n" if $volume->{remark};
    return $volume;
}

# state_name returns the name of a new disk for a guest's RAM. Proxmox names it after the snapshot, whose name may end
# with a hyphen, or differ from another one only in capitals. Volumes cannot have such names, so the disk gets a number.
sub state_name {
    my ($class, $storeid, $scfg, $vmid, $name) = @_;
    my %taken = map { lc($_->{volid}) => $_->{volid} } @{ $class->list_images($storeid, $scfg, $vmid) };
    my $like = $taken{ lc("$storeid:$name") } // '';
    return $name if $name !~ /-$/ && ($like eq '' || $like eq "$storeid:$name"); # the cluster refuses the same name
    $name =~ s/-+$//;
    my $n = 2;
    $n++ while $taken{ lc("$storeid:$name-$n") };
    return "$name-$n";
}

# clone_image makes a linked clone of a template's disk, or of a snapshot of any disk. It shares the data that it does
# not change.
sub clone_image {
    my ($class, $scfg, $storeid, $volname, $vmid, $snap) = @_;
    my $source = PmsApp::Disk->new($storeid, $scfg, $volname);
    my $of_base = !length($snap // '');
    die "'$volname' is no template's disk: a linked clone of it needs a snapshot\n" if $of_base && !$source->{is_base};
    $snap = PmsApp::Disk::BASE if $of_base;
    if (!$class->volume_snapshot_info($scfg, $storeid, $volname)->{$snap}) {
        die "disk '$volname' has no snapshot '$snap'\n" if !$of_base;
        $class->volume_snapshot($scfg, $storeid, $volname, $snap);
    }
    my $clone = PmsApp::Disk->new($storeid, $scfg, $class->find_free_diskname($storeid, $scfg, $vmid, 'raw'));
    create_near($clone, '/v1/clones', {
        source => $source->{volume},
        snapshot => $snap,
        name => $clone->{volume},
        export => PmsApp::Access->new($storeid, $scfg)->first_export(),
        PmsApp::Class::of($scfg),
    });
    return $of_base ? "$source->{name}/$clone->{name}" : $clone->{name};
}

# free_image moves a disk to the trash, where pmsApp keeps it for a day. Its name is free at once.
sub free_image {
    my ($class, $storeid, $scfg, $volname, $is_base, $format) = @_;
    my $disk = PmsApp::Disk->new($storeid, $scfg, $volname);
    my $v = PmsApp::Leftovers::before_deletion($disk);
    if (!PmsApp::Disk::is_overlay($volname)) {
        PmsApp::Backup::Overlay::check_current($disk, $v);
    } elsif (PmsApp::Backup::Overlay::has_writes($v)) { # The disk below it would never become whole.
        PmsApp::Backup::Overlay::discard_below($disk, $v);
    }
    if (!$v || !$disk->{client}->call('DELETE', PmsApp::Disk::deletion_url($v), undef, missing => 1)) {
        warn "disk '$volname' did not exist any more\n";
        return;
    }
    return if $v->{scratch};
    my ($size, $free);
    PmsApp::Deadline::attempt(sub { ($size, $free) = $class->status($storeid, $scfg) });
    warn "pmsApp has hardly any space left, and keeps the deleted disk in its trash for a day. To free its space now, "
        . "run this on a node of pmsApp: pmsapp volume purge $disk->{volume}\n"
        if $size && $free < $size / 50;
    return;
}

sub volume_resize {
    my ($class, $scfg, $storeid, $volname, $bytes, $running, $snap) = @_;
    die "a snapshot cannot be resized\n" if defined($snap);
    PmsApp::Backup::Overlay::refuse($volname);
    my $disk = PmsApp::Disk->new($storeid, $scfg, $volname);
    $disk->post({ size => whole_sectors($bytes) }, 'size');
    PmsApp::Device::resized($disk->target);
    return;
}

sub rename_volume {
    my ($class, $scfg, $storeid, $volname, $vmid, $new) = @_;
    $new ||= $class->find_free_diskname($storeid, $scfg, $vmid, 'raw');
    return "$storeid:" . renamed(PmsApp::Disk->new($storeid, $scfg, $volname), $new);
}

# create_base makes a disk that of a template. The snapshot for linked clones is made with the first of them: nobody
# writes to a template's disk before.
sub create_base {
    my ($class, $storeid, $scfg, $volname) = @_;
    my $disk = PmsApp::Disk->new($storeid, $scfg, $volname);
    die "'$volname' is a template's disk already\n" if $disk->{is_base};
    my $name = renamed($disk, $disk->{name} =~ s/^vm-/base-/r);
    # The disk has its new name, which Proxmox must learn. If this fails, its next activation makes it read-only.
    my $error = PmsApp::Deadline::attempt(
        sub { PmsApp::Access->new($storeid, $scfg)->admit(PmsApp::Disk->new($storeid, $scfg, $name)->get, 1) });
    warn $error if $error;
    return $name;
}

# renamed renames a disk, and returns its whole new name: a linked clone keeps that of its template.
sub renamed {
    my ($disk, $new) = @_;
    my $volume = PmsApp::Disk->new($disk->{storeid}, $disk->{scfg}, $new)->{volume};
    PmsApp::Backup::Overlay::refuse($_) for $disk->{name}, $new;
    PmsApp::Backup::Overlay::check_current($disk, scalar($disk->find));
    PmsApp::Leftovers::before_change($disk); # the name of the target changes, too
    $disk->post({ name => $volume }, 'rename');
    return defined($disk->{template}) ? "$disk->{template}/$new" : $new;
}

sub update_volume_attribute {
    my ($class, $scfg, $storeid, $volname, $attribute, $value) = @_;
    PmsApp::Backup::Overlay::refuse($volname);
    my $disk = PmsApp::Disk->new($storeid, $scfg, $volname);
    if ($attribute eq 'notes') {
        $disk->post({ note => $value // '' }, 'labels');
    } elsif ($attribute eq 'protected') {
        my %labels = %{ $disk->get->{labels} // {} };
        delete $labels{protected};
        $disk->post({ labels => { %labels, $value ? (protected => 'yes') : () } }, 'labels');
    } else {
        die "attribute '$attribute' is not available for pmsApp's disks\n";
    }
    return;
}

1;
