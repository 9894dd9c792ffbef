package PVE::API2::Storage::Config;

use strict;
use warnings;

use JSON ();

use PVE::Storage;
use PVE::Tools;

use PmsApp::Deadline;
use PmsApp::Token;

sub create {
    my ($class, $given) = @_;
    my %storage = %$given;
    my ($name, $token) = delete @storage{qw(storage pmsapp-token)};

    my $config = PVE::Storage::config();
    die "storage ID '$name' already defined\n" if $config->{ids}->{$name};
    die "the test has made this call fail\n" if unlink('/etc/pve/fail-once');

    PmsApp::Deadline::within(60, sub { PmsApp::Token::keep($name, \%storage, $token) });
    $config->{ids}->{$name} = \%storage;
    PVE::Tools::file_set_contents('/etc/pve/storage.cfg', JSON->new->canonical->encode($config));
    return;
}

1;
