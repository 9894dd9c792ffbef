package PVE::Cluster;

# A stand-in for Proxmox's cluster. The guests' names are in $PVE::Cluster::guests. The files .members and .vmlist of
# /etc/pve have the hosts and the places of guests. A host that belongs to no cluster lacks the first.

use strict;
use warnings;

use Fcntl qw(LOCK_EX);
use JSON ();

use PVE::INotify;
use PVE::Tools;

our $storages = {};
our $guests = {};

sub cfs_read_file {
    my ($file) = @_;
    die "the stand-in has no file '$file'\n" if $file ne 'storage.cfg';
    return { ids => $storages };
}

sub get_guest_config_property {
    my ($property, $vmid) = @_;
    die "the stand-in knows names alone\n" if $property ne 'name' && $property ne 'hostname';
    my $places = get_vmlist()->{ids} // {};
    my $key = sub { (($places->{ $_[0] } // {})->{type} // '') eq 'lxc' ? 'hostname' : 'name' };
    my @found = grep { defined($guests->{$_}) && $key->($_) eq $property } $vmid // keys %$guests;
    return { map { $_ => { $property => $guests->{$_} } } @found };
}

# get_config knows no links, returns undef for a missing file, and dies while pmxcfs is down (pve-cluster 9.1.6,
# ipcc_get_config of Cluster.pm). The simulated host has its own guests where Proxmox has the links.
sub get_config {
    my ($path) = @_;
    die "Connection refused\n" if -e PVE::Tools::at('/etc/pve/no-pmxcfs');
    return if $path =~ m{\A(?:qemu-server|lxc)/};

    my $host = PVE::INotify::nodename();
    $path =~ s{\Anodes/\Q$host\E/}{} if !-e PVE::Tools::at("/etc/pve/$path");
    open(my $file, '<', PVE::Tools::at("/etc/pve/$path")) or return;
    local $/;
    return scalar(<$file>);
}

sub decoded {
    my ($file) = @_;
    return JSON->new->decode(eval { PVE::Tools::file_get_contents("/etc/pve/$file") } // '{}');
}

sub get_members { return decoded('.members')->{nodelist} }
sub check_cfs_quorum { return !-e PVE::Tools::at('/etc/pve/no-quorum') }
sub cfs_update { return }

# get_vmlist also has the guests whose files exist, as guests of this host.
sub get_vmlist {
    my $list = decoded('.vmlist');
    for my $file (glob(PVE::Tools::at('/etc/pve/*/*.conf'))) {
        my ($type, $id) = $file =~ m{/(qemu|lxc)[^/]*/(\d+)\.conf$} or next;
        $list->{ids}->{$id} //= { type => $type, node => PVE::INotify::nodename() };
    }
    return $list;
}

# cfs_lock_domain leaves an error in $@, as Proxmox' does.
sub cfs_lock_domain {
    my ($domain, $timeout, $code) = @_;
    return eval { locked("domain-$domain", $timeout || 10, $code) };
}

# locked calls $code under a lock of all hosts, which one process cannot take twice. An alarm ends it after 60 seconds.
sub locked {
    my ($id, $timeout, $code) = @_;
    my $outer = alarm(0);
    my $result;
    my $done = eval {
        open(my $lock, '>', PVE::Tools::at("/etc/pve/priv/lock-$id")) or die "pve cluster filesystem not online.\n";
        local $SIG{ALRM} = sub { die "got lock request timeout\n" };
        alarm($timeout);
        flock($lock, LOCK_EX) or die "$!\n";
        local $SIG{ALRM} = sub { die "'$id'-locked command timed out - aborting\n" };
        alarm(60);
        $result = $code->();
        alarm(0);
        close($lock);
    };
    alarm($outer);
    die $@ if !$done;
    return $result;
}

1;
