package PmsApp::Configs;

# Tells pmsApp the configurations of this host's guests, so that each run of backups has them.

use strict;
use warnings;

use JSON ();
use List::Util qw(any);

use PVE::Cluster;

use PmsApp::Client;
use PmsApp::Deadline;
use PmsApp::Disk;
use PmsApp::GuestFile;
use PmsApp::Ha;
use PmsApp::Token;

# `refresh` talks to pmsApp for at most PATIENCE seconds, and `report` for ONCE. Every AGAIN seconds they ask what
# pmsApp has.
use constant { PATIENCE => 1, ONCE => 3, AGAIN => 60 };

# For each storage: what pmsApp `has` of each guest, and `until` when that is believed.
my %known;

# refresh is called by `status` every few seconds. What it cannot do in its time, the next call does.
sub refresh {
    my ($storeid, $scfg) = @_;
    PmsApp::Deadline::attempt(sub {
        my @guests = of_storage($storeid, $scfg, PmsApp::GuestFile::own()) or return;
        PmsApp::Deadline::within(PATIENCE, sub { send_changed($storeid, $scfg, sub { warn @_ }, @guests) });
    });
    return;
}

# report is `refresh` for the guest of a disk that is activated. Guests are made and started even while pvestatd, which
# calls `status`, hangs at another storage. Only `refresh` logs refusals, which do not concern the task.
sub report {
    my ($disk) = @_;
    my @storage = @$disk{qw(storeid scfg)};
    PmsApp::Deadline::attempt(sub {
        my @guests = of_storage(@storage, grep { $_->{id} eq $disk->{vmid} } PmsApp::GuestFile::own()) or return;
        PmsApp::Deadline::within(ONCE, sub { send_changed(@storage, sub { }, @guests) });
    });
    return;
}

# send_changed calls $complain for each configuration that pmsApp refuses.
sub send_changed {
    my ($storeid, $scfg, $complain, @guests) = @_;
    my ($client, $json) = (PmsApp::Disk::client_of($storeid, $scfg), JSON->new->canonical);
    if (PmsApp::Deadline::now() >= ($known{$storeid}->{until} // 0)) {
        my ($all, $refusal) = $client->ask('GET', '/v1/guests?prefix=' . PmsApp::Client::segment($guests[0]->{prefix}));
        die $refusal->{text} if $refusal && $refusal->{passes};
        $known{$storeid} = {
            has => $all && { map { $_->{id} => $json->encode($_) } @$all },
            until => PmsApp::Deadline::now() + AGAIN,
        };
    }
    my $has = $known{$storeid}->{has} or return; # pmsApp has refused to list them.
    for my $guest (grep { $json->encode($_) ne ($has->{ $_->{id} } // '') } @guests) {
        my (undef, $refusal) = $client->ask('POST', '/v1/guests', $guest);
        die $refusal->{text} if $refusal && $refusal->{passes};
        $complain->("the configuration of guest $guest->{id} is not backed up: $refusal->{text}") if $refusal;
        $has->{ $guest->{id} } = $json->encode($guest);
    }
    return;
}

# of_storage returns those of some guests' files that have a disk in a storage, as REST takes them.
sub of_storage {
    my ($storeid, $scfg, @files) = @_;
    my ($token, $prefix) = PmsApp::Token::of($storeid);
    my %prefixes = (PmsApp::Token::others($storeid, $scfg, $token), $storeid => $prefix);
    my $requests = PmsApp::Ha::requests();
    my %section = map { $_ => PmsApp::GuestFile::STARTED_BY_HA } grep { $requests->{$_} eq 'started' } keys %$requests;
    my @guests;
    for my $file (@files) {
        my $text = $file->text;
        next if $file->is_copy;
        my $settings = PmsApp::GuestFile::by_key($text);
        next if !any { /\A\Q$storeid\E:/ } map { (PmsApp::GuestFile::drive($_, $settings->{$_}))[0] } keys %$settings;
        my %optional = (name => $settings->{name} // $settings->{hostname}, firewall => $file->rules);
        push @guests, {
            prefix => $prefix,
            id => "$file->{id}",
            type => $file->{type},
            config => PmsApp::GuestFile::present($text) . ($section{ $file->{id} } // ''),
            disks => [map { disk($_, $settings->{$_}, \%prefixes) } sort keys %$settings],
            map { length($optional{$_}) ? ($_ => $optional{$_}) : () } keys %optional,
        };
    }
    return @guests;
}

# disk describes a setting if it is a disk. $prefixes has the storages in the same cluster of pmsApp.
sub disk {
    my ($key, $value, $prefixes) = @_;
    my ($volid, $options) = PmsApp::GuestFile::drive($key, $value) or return;
    my ($storeid, $name) = $volid =~ m{\A([^:/]+):(?:.*/)?(.+)\z};
    my ($prefix, $is_cd) = ($prefixes->{ $storeid // '' }, ($options->{media} // '') eq 'cdrom');
    return if !defined($prefix) && ($is_cd || $key =~ /\Amp/ && !$storeid); # the latter is a directory of the host
    my $type = (PVE::Cluster::cfs_read_file('storage.cfg')->{ids}->{ $storeid // '' } // {})->{type} // '';
    my $is_optional = $is_cd || !PmsApp::GuestFile::needs_backup($key, $options)
        || !defined($prefix) && $type eq 'pmsapp'; # The other cluster of pmsApp judges that disk.
    return {
        key => $key,
        defined($prefix) ? (volume => "$prefix$name") : (),
        $is_optional ? (optional => JSON::true) : (),
    };
}

1;
