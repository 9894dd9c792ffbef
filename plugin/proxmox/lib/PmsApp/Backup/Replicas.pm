package PmsApp::Backup::Replicas;

# Fits new volumes to the cluster that is left after a disaster, which may have fewer nodes and other classes of pools.

use strict;
use warnings;

use List::Util qw(first);

use PmsApp::Backup::Log;
use PmsApp::Class;
use PmsApp::Disk;

sub wanted {
    my ($disk) = @_;
    return $disk->{scfg}->{'pmsapp-replicas'} || 2;
}

# fitted returns a disk whose storage has the options with which the cluster can make its volume now, with at most $most
# replicas. The capacity has no size if the cluster could not even create it degraded. A full pool lowers nothing.
sub fitted {
    my ($disk, $most) = @_;
    my %scfg = %{ $disk->{scfg} };
    my $has_nodes = sub {
        my ($replicas, $class) = @_;
        my $asked = { %scfg, 'pmsapp-replicas' => $replicas, 'pmsapp-class' => $class };
        return PmsApp::Class::capacity($disk->{storeid}, $asked)->{size} > 0;
    };
    my $replicas = (first { $has_nodes->($_, undef) } reverse(2 .. $most // wanted($disk))) // 1;
    $scfg{'pmsapp-replicas'} = $replicas if $replicas < wanted($disk);
    $scfg{'pmsapp-class'} = 'any' if defined($scfg{'pmsapp-class'}) && !$has_nodes->($replicas, $scfg{'pmsapp-class'});
    return PmsApp::Disk->new($disk->{storeid}, \%scfg, $disk->{volname});
}

# log_missing says so if the volume of a disk has begun degraded.
sub log_missing {
    my ($disk) = @_;
    my $volume = $disk->find() or return;
    my ($has, $wants) = (scalar(@{ $volume->{replicas} // [] }), $volume->{replicas_wanted} // 0);
    PmsApp::Backup::Log::line("$disk->{name} has only $has of $wants copies, until another node can take a replica")
        if $has < $wants;
    return;
}

1;
