package PmsApp::Guests;

# Tells pmsApp the names of guests, in the label `guest` of their disks. Its page groups and finds volumes by them.

use strict;
use warnings;

use PVE::Cluster;
use PVE::INotify;

use PmsApp::Client;
use PmsApp::Deadline;
use PmsApp::Disk;
use PmsApp::Prefix;
use PmsApp::Token;

# `refresh` takes at most PATIENCE seconds. It looks at the disks every AGAIN seconds even if no name has changed.
use constant { PATIENCE => 1, AGAIN => 600 };

# For each storage: the `names` that its disks were given last, and `until` when that is good enough.
my %told;

# names returns the names of all guests by their numbers, or only that of the guest $vmid. Containers have a hostname.
sub names {
    my ($vmid) = @_;
    my %names;
    for my $key (qw(hostname name)) {
        my $all = {};
        PmsApp::Deadline::attempt(sub { $all = PVE::Cluster::get_guest_config_property($key, $vmid) // {} });
        $names{$_} = $all->{$_}->{$key} // $names{$_} for keys %$all;
    }
    return \%names;
}

sub label_for {
    my ($vmid, $names) = @_;
    return defined($names->{$vmid}) ? "$vmid ($names->{$vmid})" : "$vmid";
}

# name labels the volume $v of a disk with its guest's number and name.
sub name {
    my ($disk, $v) = @_;
    $disk->label($v, guest => label_for($disk->{vmid}, names($disk->{vmid})));
    return;
}

# refresh corrects the labels of the guests of this host, which may have been renamed, or never started. pvestatd causes
# a call every few seconds, so it asks pmsApp only now and then. What it cannot do in its time, the next call does.
sub refresh {
    my ($storeid, $scfg) = @_;
    PmsApp::Deadline::attempt(sub { PmsApp::Deadline::within(PATIENCE, sub { relabel($storeid, $scfg) }) });
    return;
}

sub relabel {
    my ($storeid, $scfg) = @_;
    my ($names, $places) = (names(), PVE::Cluster::get_vmlist()->{ids} // {});
    my %own = map { $_ => label_for($_, $names) }
        grep { defined($names->{$_}) && $places->{$_}->{node} eq PVE::INotify::nodename() } keys %$places;
    my ($all, $before) = (join("\n", sort values %own), $told{$storeid});
    return if !%own || $before && $before->{names} eq $all && PmsApp::Deadline::now() < $before->{until};
    my (undef, $prefix) = PmsApp::Token::of($storeid);
    my $client = PmsApp::Disk::client_of($storeid, $scfg);
    for my $v (@{ $client->call('GET', '/v1/volumes?prefix=' . PmsApp::Client::segment($prefix)) }) {
        my ($name, $vmid) = PmsApp::Prefix::disk($prefix, $v->{name}) or next;
        next if PmsApp::Disk::is_overlay($name) || $v->{demoted};
        next if $v->{share} || !$own{$vmid} || ($v->{labels}->{guest} // '') eq $own{$vmid};
        my $disk = PmsApp::Disk->new($storeid, $scfg, $name);
        # The call replaces all labels, so it takes the others from a new answer.
        $disk->post({ labels => { %{ $disk->get->{labels} // {} }, guest => $own{$vmid} } }, 'labels');
    }
    $told{$storeid} = { names => $all, until => PmsApp::Deadline::now() + AGAIN };
    return;
}

1;
