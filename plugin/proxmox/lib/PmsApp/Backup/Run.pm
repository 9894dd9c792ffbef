package PmsApp::Backup::Run;

# The guests in a run of backups. A guest may have disks in several storages, each of which is asked with its own token.

use strict;
use warnings;

use JSON ();
use List::Util qw(min);
use MIME::Base64 ();

use PVE::Cluster;

use PmsApp::Class;
use PmsApp::Client;
use PmsApp::Disk;
use PmsApp::Prefix;
use PmsApp::Snapshots;
use PmsApp::Token;

# The options for a call that opens a repository, which may take as long as the cluster allows a call.
use constant SLOW => (patience => 150, attempt => 125);

# storages returns the storages of pmsApp that this host uses, by their names.
sub storages {
    my $all = PVE::Cluster::cfs_read_file('storage.cfg')->{ids};
    my @used = grep { $all->{$_}->{type} eq 'pmsapp' && PmsApp::Disk::is_enabled_here($all->{$_}) } keys %$all;
    return { map { $_ => $all->{$_} } @used };
}

# volumes returns the volumes of all storages, each with its PmsApp::Disk in `disk`.
sub volumes {
    my ($storages, @all) = (storages());
    for my $storeid (sort keys %$storages) {
        my ($scfg, $prefix) = ($storages->{$storeid}, (PmsApp::Token::of($storeid))[1]);
        my $path = '/v1/volumes?prefix=' . PmsApp::Client::segment($prefix);
        for my $v (@{ PmsApp::Disk::client_of($storeid, $scfg)->call('GET', $path) }) {
            my ($name) = PmsApp::Prefix::disk($prefix, $v->{name}) or next;
            push @all, { %$v, disk => PmsApp::Disk->new($storeid, $scfg, $name) };
        }
    }
    return @all;
}

sub query {
    my (%values) = @_;
    return join('&',
        map { "$_=" . PmsApp::Client::segment($values{$_}) } grep { defined($values{$_}) } sort keys %values);
}

# load reads the run that the options `from`, `run` and `storage` name. It returns the `guests` by their numbers, and
# one of the `answers` for each cluster. A guest is as REST has it, with the `sources` of its disks by their keys. It
# also returns the names of the `runs`, and reads these again if it gets them as the option `runs_before`. A guest
# from a recovery point of a standby site has `is_point`. Only the cluster knows what the name "standby" stands for.
# Each guest has the time of its run as `backup_time`, in seconds.
sub load {
    my ($options) = @_;
    my $storages = storages();
    my @names = @{ $options->{storage} // [sort keys %$storages] }
        or die "this host has no storage of pmsApp: add it with pvesm add pmsapp, and with its old prefix\n";
    my ($runs, %guests, %answers) = ({ %{ $options->{runs_before} // {} } });
    for my $storeid (@names) {
        my $scfg = $storages->{$storeid} // die "this host has no storage '$storeid' of pmsApp\n";
        my ($client, $prefix) = (PmsApp::Disk::client_of($storeid, $scfg), (PmsApp::Token::of($storeid))[1]);
        my $which = $runs->{ $client->{ca} } // { repository => $options->{from}, run => $options->{run} };
        my $query = query(%$which, prefix => $prefix);
        my ($run, $refusal) = $client->ask('GET', "/v1/guest-backups?$query", undef, SLOW);
        die "storage '$storeid': $refusal->{text}" if $refusal;
        $answers{ $client->{ca} } = $run;
        $runs->{ $client->{ca} } = { repository => $run->{repository}, run => $run->{run}->{name} };
        for my $told (grep { $_->{id} =~ /\A[1-9][0-9]{2,8}\z/ } @{ $run->{guests} }) {
            my $guest = $guests{ $told->{id} } //= { %$told, sources => {} };
            $guest->{backup_time} //= PmsApp::Snapshots::seconds($run->{run}->{time});
            $guest->{is_point} ||= $run->{recovery_point};
            for my $disk (grep { $_->{volume} } @{ $told->{disks} // [] }) {
                my $source = source($run, $prefix, $disk->{volume}) or next;
                $guest->{sources}->{ $disk->{key} } = { %$source, storeid => $storeid, scfg => $scfg };
            }
        }
    }
    return { guests => \%guests, runs => $runs, answers => [@answers{ sort keys %answers }] };
}

# title names one of the `answers` for people.
sub title {
    my ($run) = @_;
    my $name = $run->{run}->{name};
    return $run->{recovery_point} ? "Recovery point $name" : "Run $name in $run->{repository}";
}

# source says where the backup of a volume is. It returns nothing if the run has none that can become a disk.
sub source {
    my ($run, $prefix, $volume) = @_;
    my ($name, $owner) = PmsApp::Prefix::disk($prefix, $volume) or return;
    my $backup = $run->{backups}->{$volume};
    return if !$backup || PmsApp::Disk::is_overlay($name);
    return {
        repository => $run->{repository},
        run => $run->{run}->{name},
        volume => $volume,
        backup => $backup->{id},
        size => $backup->{size},
        name => $name,
        owner => $owner,
        note => $run->{notes}->{$volume},
    };
}

# begin has the cluster restore a source as a disk, or try that again. The flags are `scratch` and `incomplete`.
sub begin {
    my ($disk, $source, %flags) = @_;
    my $replicas = $disk->{scfg}->{'pmsapp-replicas'};
    $disk->{client}->call('POST', '/v1/guest-backups/restore', {
        prefix => $disk->{prefix},
        as => $disk->{volume},
        (map { $_ => "$source->{$_}" } qw(repository run volume)),
        (map { $_ => JSON::true } grep { $flags{$_} } keys %flags),
        $replicas ? (replicas => int($replicas)) : (),
        PmsApp::Class::of($disk->{scfg}),
    }, SLOW);
    return;
}

# first_part returns the first bytes of a source. If they are lost, it sets `is_damaged` in the source before it dies.
sub first_part {
    my ($disk, $source, $bytes) = @_;
    my $query = query(%$source{qw(repository backup)}, prefix => $disk->{prefix}, offset => 0,
        length => min($bytes, $source->{size}));
    my ($part, $refusal);
    for (1 .. 2) { # For the second attempt the cluster opens the repository again.
        ($part, $refusal) = $disk->{client}->ask('GET', "/v1/guest-backups/part?$query", undef, SLOW);
        return MIME::Base64::decode_base64($part->{data}) if $part;
    }
    $source->{is_damaged} = $refusal->{reason} eq 'damaged-piece';
    die $refusal->{text};
}

# is_from tells whether the volume $v was made of a source.
sub is_from {
    my ($v, $source) = @_;
    return ($v->{restored_from} // '') eq $source->{backup};
}

# waits_for says how far the restore of the volume $v is, and returns nothing if it is whole. It dies if the restore
# needs a person.
sub waits_for {
    my ($v) = @_;
    my $job = $v->{restoring} or return;
    die "the restore of $v->{name} has failed: $job->{why}\n" if $job->{state} eq 'failed';
    return $job->{why} || ($job->{total} ? 10 * int(10 * $job->{done} / $job->{total}) : 0) . ' % restored';
}

1;
