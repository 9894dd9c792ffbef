package PVE::Storage::Plugin;

# A stand-in for the base class of storage plugins: what Proxmox's own does for a storage without a directory.

use strict;
use warnings;

use PVE::Cluster;

our @SHARED_STORAGE = ('nfs');

sub find_free_diskname {
    my ($class, $storeid, $scfg, $vmid, $fmt, $add_fmt_suffix) = @_;
    my %taken = map { $_->{volid} => 1 } @{ $class->list_images($storeid, $scfg, $vmid, undef, {}) };
    for my $n (0 .. 1023) {
        return "vm-$vmid-disk-$n" if !$taken{"$storeid:vm-$vmid-disk-$n"} && !$taken{"$storeid:base-$vmid-disk-$n"};
    }
    die "unable to allocate an image name for VM $vmid in storage '$storeid'\n";
}

sub cluster_lock_storage {
    my ($class, $storeid, $shared, $timeout, $func, @param) = @_;
    return PVE::Cluster::locked("storage-$storeid", $timeout || 10, sub { $func->(@param) });
}

sub write_common_header {
    my ($fh, $size) = @_;
    syswrite($fh, pack('Q<', $size), 8) or die "$!\n";
}

sub read_common_header {
    my ($fh) = @_;
    sysread($fh, my $size, 8) == 8 or die "$!\n";
    return unpack('Q<', $size);
}

1;
