package PmsApp::Freeze::Poll;

# Asks pmsApp whether a schedule waits for a guest of this host, and starts the service that freezes guests.

use strict;
use warnings;

use PmsApp::Client;
use PmsApp::Deadline;
use PmsApp::Disk;
use PmsApp::Freeze::Record;
use PmsApp::Freeze::Thaw;
use PmsApp::GuestFile;
use PmsApp::Token;

# `look` takes at most PATIENCE seconds.
use constant PATIENCE => 2;

# look is called by `status` every few seconds. What it cannot do in its time, the next call does.
sub look {
    my ($storeid, $scfg) = @_;
    PmsApp::Deadline::attempt(sub {
        PmsApp::Deadline::within(PATIENCE, sub {
            PmsApp::Deadline::run(PmsApp::Freeze::Thaw::service_command($_)) for PmsApp::Freeze::Record::abandoned();
            PmsApp::Deadline::run(qw(systemctl start --no-block pmsapp-proxmox-freeze.service)) if due($storeid, $scfg);
        });
    });
    return;
}

# due returns the freezes that wait for this host, as REST describes them. Each also has the `file` of its guest.
sub due {
    my ($storeid, $scfg) = @_;
    my %own = map { $_->{id} => $_ } PmsApp::GuestFile::own();
    return if !%own;
    my (undef, $prefix) = PmsApp::Token::of($storeid);
    my ($all) = PmsApp::Disk::client_of($storeid, $scfg)
        ->ask('GET', '/v1/guest-freezes?prefix=' . PmsApp::Client::segment($prefix), undef, patience => 0);
    return map { +{ %$_, prefix => $prefix, file => $own{ $_->{id} } } } grep { $own{ $_->{id} } } @{ $all // [] };
}

1;
