package PmsApp::Token;

# The token of a storage, and the prefix of the volumes' names that goes with it. They are in a file that only root can
# read. A token that would show the disks of another storage, or hide those of its own, is refused.

use strict;
use warnings;

use PVE::Cluster;
use PVE::Tools qw(file_get_contents file_set_contents);

use PmsApp::Client;
use PmsApp::Deadline;
use PmsApp::Prefix;

use constant FOLDER => '/etc/pve/priv/storage';

sub file { return FOLDER . "/$_[0].pmsapp" }

# of returns the token of a storage, and its prefix.
sub of {
    my ($storeid) = @_;
    my @stored = stored($storeid)
        or die "storage '$storeid' has no token: run pvesm set $storeid --pmsapp-token TOKEN\n";
    return @stored;
}

# stored is `of`, but returns nothing if the storage has no token.
sub stored {
    my ($storeid) = @_;
    my $text = '';
    PmsApp::Deadline::attempt(sub { $text = file_get_contents(file($storeid)) });
    my @stored = $text =~ /\A(\S+)\n([\w.-]*)\n\z/;
    return @stored;
}

# command returns the command that makes a token which `keep` accepts. $refused is the token that it has refused.
sub command {
    my ($storeid, $scfg, $refused) = @_;
    my (undef, $prefix) = stored($storeid);
    my %others = others($storeid, $scfg, $refused);
    return PmsApp::Prefix::command($prefix || PmsApp::Prefix::choose($storeid, values %others), $refused);
}

# keep asks the cluster whose the token is, and stores it.
sub keep {
    my ($storeid, $scfg, $token) = @_;
    $token =~ s/[\s>"']+//g; # A mail program may have wrapped or quoted it.
    my $client = PmsApp::Client->new(server => $scfg->{server}, port => $scfg->{port}, token => $token);
    my $who = $client->call('GET', '/v1/login');
    die 'this token may only read: make one with ' . command($storeid, $scfg, $token) . "\n"
        if $who->{role} eq 'read-only';
    my $prefix = $who->{prefix} // '';
    refuse_second($storeid, $scfg, $token, $prefix);
    refuse_other_names($storeid, $scfg, $token, $prefix);
    mkdir(FOLDER); # A new host lacks it. If it cannot be made, the next line says so.
    file_set_contents(file($storeid), "$token\n$prefix\n", oct(600));
    return;
}

# try_server refuses a new address at which the storage's cluster does not answer. The token names the cluster's CA, so
# another cluster is refused, too.
sub try_server {
    my ($storeid, $scfg) = @_;
    my ($token) = of($storeid);
    PmsApp::Client->new(server => $scfg->{server}, port => $scfg->{port}, token => $token)
        ->call('GET', '/v1/login', undef, patience => 0);
    return;
}

# others returns the other storages on the same cluster of pmsApp, each with its prefix. Two storages may reach one
# cluster at different addresses, so a token of the cluster, if there is one, tells it, too.
sub others {
    my ($storeid, $scfg, $token) = @_;
    my $all = PVE::Cluster::cfs_read_file('storage.cfg')->{ids};
    my %prefixes;
    for my $other (grep { $_ ne $storeid && $all->{$_}->{type} eq 'pmsapp' } keys %$all) {
        my ($its_token, $prefix) = stored($other) or next;
        $prefixes{$other} = $prefix if $all->{$other}->{server} eq $scfg->{server}
            || defined($token) && PmsApp::Client::ca($its_token) eq PmsApp::Client::ca($token);
    }
    return %prefixes;
}

# refuse_second refuses a storage whose volumes another one has, too: Proxmox would see each disk twice, and delete the
# disks of guests as unused.
sub refuse_second {
    my ($storeid, $scfg, $token, $prefix) = @_;
    my (undef, $before) = stored($storeid);
    return if defined($before) && $before eq $prefix; # A storage keeps the prefix that its disks have.
    my %others = others($storeid, $scfg, $token);
    my ($other) = grep { PmsApp::Prefix::overlap($others{$_}, $prefix) } sort keys %others or return;
    die "storage '$other' has the same volumes: make a token with a prefix of its own, with "
        . command($storeid, $scfg, $token) . "\n";
}

# refuse_other_names refuses a token with another prefix than the one before, unless the storage has no disks: it would
# not find them, and no guest could start.
sub refuse_other_names {
    my ($storeid, $scfg, $token, $prefix) = @_;
    my ($former, $before) = stored($storeid) or return;
    return if $before eq $prefix;
    my ($volumes) = PmsApp::Client->new(server => $scfg->{server}, port => $scfg->{port}, token => $former)
        ->ask('GET', '/v1/volumes?prefix=' . PmsApp::Client::segment($before), undef, patience => 0);
    return if $volumes && !map { PmsApp::Prefix::disk($before, $_->{name}) } @$volumes;
    die "this token is for volumes whose names begin with '$prefix', and those of storage '$storeid' begin with "
        . "'$before': make a token with " . command($storeid, $scfg, $token) . "\n";
}

# forget removes the token of a storage that Proxmox removes.
sub forget {
    unlink file($_[0]);
    return;
}

1;
