package PmsApp::Stream;

# The methods of the plugin that move a disk to another storage, or from there, while its guest is off. The stream has
# the disk's size, and then all its bytes.

use strict;
use warnings;

use PmsApp::Client;
use PmsApp::Deadline;
use PmsApp::Disk;
use PmsApp::DiskFile;
use PmsApp::Images;
use PmsApp::Sparse;

sub volume_export {
    my ($class, $scfg, $storeid, $fh, $volname, $format, @snapshots) = @_;
    die "format '$format' is not available\n"
        if !grep { $_ eq $format } $class->volume_export_formats($scfg, $storeid, $volname, @snapshots);
    my $bytes = PmsApp::Deadline::within(PmsApp::Client::PATIENCE, sub {
        $class->activate_volume($storeid, $scfg, $volname);
        return $class->volume_size_info($scfg, $storeid, $volname);
    });
    PVE::Storage::Plugin::write_common_header($fh, $bytes);
    PmsApp::DiskFile::with(PmsApp::Disk->new($storeid, $scfg, $volname), 0,
        sub { PmsApp::Sparse::copy($_[0], $fh, $bytes) });
    return;
}

# volume_import fills a scratch volume, so that a half-written disk does not go to the trash. A template's disk is
# written under the name of an ordinary one.
sub volume_import {
    my ($class, $scfg, $storeid, $fh, $volname, $format, @options) = @_;
    my ($snap, $base_snap, $with_snapshots, $allow_rename) = @options;
    die "format '$format' is not available\n"
        if !grep { $_ eq $format }
        $class->volume_import_formats($scfg, $storeid, $volname, $snap, $base_snap, $with_snapshots);
    my $wanted = PmsApp::Disk->new($storeid, $scfg, $volname);
    my $bytes = PVE::Storage::Plugin::read_common_header($fh);
    my ($disk, $v, $name);
    PmsApp::Deadline::ensure(sub {
        locked($class, $storeid, sub {
            $disk = PmsApp::Disk->new($storeid, $scfg, free_name($class, $wanted, $allow_rename));
            $v = PmsApp::Images::create($disk, $bytes, 1);
        });
        PmsApp::DiskFile::with($disk, 1, sub { PmsApp::Sparse::copy($fh, $_[0], $bytes) });
        $disk->post(undef, 'keep') if $v->{scratch};
        $name = $disk->{name};
        locked($class, $storeid, sub { $name = $class->create_base($storeid, $scfg, $name) }) if $wanted->{is_base};
    }, 10, sub {
        my ($error) = @_;
        $class->free_image($storeid, $scfg, $disk->{name}) if $error && $v;
    });
    return "$storeid:$name";
}

# locked calls $code under the storage's lock. Proxmox holds none during an import, and two would choose the same name.
sub locked {
    my ($class, $storeid, $code) = @_;
    return $class->cluster_lock_storage($storeid, 1, undef,
        sub { PmsApp::Deadline::within(PmsApp::Client::PATIENCE, $code) });
}

# free_name returns the name under which a disk is written.
sub free_name {
    my ($class, $wanted, $allow_rename) = @_;
    my ($storeid, $scfg, $vmid) = @$wanted{qw(storeid scfg vmid)};
    my $rest = $wanted->{name} =~ s/^(?:vm|base)-//r;
    my $taken = grep { $_->{volid} =~ m{[:/](?:vm|base)-\Q$rest\E$} } @{ $class->list_images($storeid, $scfg, $vmid) };
    die "disk '$wanted->{name}' exists\n" if $taken && !$allow_rename;
    return $taken ? $class->find_free_diskname($storeid, $scfg, $vmid, 'raw') : "vm-$rest";
}

1;
