package PmsApp::Token;

# The token of a storage, and the prefix of the volumes' names that goes with it. They are in a file that only root can
# read. A token that would show the disks of another storage, or hide those of its own, is refused.

use strict;
use warnings;

use PVE::Cluster;
use PVE::Tools qw(file_get_contents file_set_contents);

use PmsApp::Client;

use constant FOLDER => '/etc/pve/priv/storage';

sub file { return FOLDER . "/$_[0].pmsapp" }

# of returns the token of a storage, and its prefix.
sub of {
    my ($storeid) = @_;
    my $text = eval { file_get_contents(file($storeid)) } // '';
    my ($token, $prefix) = $text =~ /\A(\S+)\n([\w.-]*)\n\z/
        or die "storage '$storeid' has no token: run pvesm set $storeid --pmsapp-token TOKEN\n";
    return ($token, $prefix);
}

# command is what makes a token for a storage. Names of storages may have characters that those of tokens have not.
sub command {
    my ($storeid, $prefix) = @_;
    return 'pmsapp token add ' . ($storeid =~ s/[_.]+/-/gr) . ' --role plugin --prefix ' . ($prefix // "$storeid-");
}

# keep asks the cluster whose the token is, and stores it.
sub keep {
    my ($storeid, $scfg, $token) = @_;
    $token =~ s/^\s+|\s+$//g;
    my $client = PmsApp::Client->new(server => $scfg->{server}, port => $scfg->{port}, token => $token);
    my $who = $client->call('GET', '/v1/login', undef, patience => 15);
    die 'this token may only read: make one with ' . command($storeid) . "\n" if $who->{role} eq 'read-only';
    my $prefix = $who->{prefix} // '';
    refuse_second($storeid, $scfg, $client, $prefix);
    my $before = eval { (of($storeid))[1] };
    refuse_other_names($storeid, $scfg, $prefix, $before) if defined($before) && $before ne $prefix;
    mkdir(FOLDER); # A new host lacks it. If it cannot be made, the next line says so.
    file_set_contents(file($storeid), "$token\n$prefix\n", 0600);
    return;
}

# refuse_second refuses a storage whose volumes another one has, too: Proxmox would see each disk twice, and delete the
# disks of guests as unused. pmsApp does not tell capitals from small letters in the names of volumes.
sub refuse_second {
    my ($storeid, $scfg, $client, $prefix) = @_;
    my $all = PVE::Cluster::cfs_read_file('storage.cfg')->{ids};
    for my $other (grep { $_ ne $storeid && $all->{$_}->{type} eq 'pmsapp' } sort keys %$all) {
        my ($token, $has) = eval { of($other) } or next;
        # The two may reach one cluster at different addresses.
        next if $all->{$other}->{server} ne $scfg->{server} && PmsApp::Client::ca($token) ne $client->{ca};
        next if index(lc($has), lc($prefix)) != 0 && index(lc($prefix), lc($has)) != 0;
        die "storage '$other' has the same volumes: make a token with a prefix of its own, with "
            . command($storeid) . "\n";
    }
    return;
}

# refuse_other_names refuses a token with another prefix than the one before, unless the storage has no disks: it would
# not find them, and no guest could start.
sub refuse_other_names {
    my ($storeid, $scfg, $prefix, $before) = @_;
    my $disks = eval {
        PmsApp::Client->new(server => $scfg->{server}, port => $scfg->{port}, token => (of($storeid))[0])
            ->call('GET', '/v1/volumes?prefix=' . PmsApp::Client::segment($before), undef, patience => 0);
    };
    return if $disks && !@$disks;
    die "this token is for volumes whose names begin with '$prefix', and those of storage '$storeid' begin with "
        . "'$before': make a token with " . command($storeid, $before) . "\n";
}

# forget removes the token of a storage that Proxmox removes.
sub forget {
    unlink file($_[0]);
    return;
}

1;
