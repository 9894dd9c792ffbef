package PmsApp::Class;

# The option pmsapp-class of a storage, which names the class of the pools that its disks lie in.

use strict;
use warnings;

use PmsApp::Client;
use PmsApp::Disk;

# capacity returns the space for the disks of a storage. Options are as for `call` of PmsApp::Client.
sub capacity {
    my ($storeid, $scfg, %option) = @_;
    my $query = 'replicas=' . ($scfg->{'pmsapp-replicas'} || 2);
    my $class = $scfg->{'pmsapp-class'};
    $query .= '&class=' . PmsApp::Client::segment($class) if defined($class);
    return PmsApp::Disk::client_of($storeid, $scfg)->call('GET', "/v1/capacity?$query", undef, %option);
}

# check dies if the storage names a class in which the cluster cannot make its disks.
sub check {
    my ($storeid, $scfg) = @_;
    my $class = $scfg->{'pmsapp-class'};
    return if !defined($class) || $class eq 'any';
    my $space = capacity($storeid, $scfg);
    my $nodes = $space->{nodes} // 0;
    die "pmsApp: storage '$storeid' needs a pool of the class $class on $space->{replicas} of the nodes, and there is "
        . "one on $nodes: pmsapp pool list shows the classes, and pmsapp pool set changes them\n"
        if $nodes < $space->{replicas};
    return;
}

# of returns the keys that give a new volume the class of its storage.
sub of {
    my ($scfg) = @_;
    return defined($scfg->{'pmsapp-class'}) ? (class => "$scfg->{'pmsapp-class'}") : ();
}

1;
