package PmsApp::Backup::Files;

# `pmsapp-guests files` finds the disks of a guest in a snapshot or in a run of backups, and then becomes the command
# `pmsapp files`, which reads them through the NBD socket for backups.

use strict;
use warnings;

use List::Util qw(any first);

use PmsApp::Backup::Log;
use PmsApp::Backup::Nbd;
use PmsApp::Backup::Overlay;
use PmsApp::Backup::Run;
use PmsApp::Client;
use PmsApp::Deadline;
use PmsApp::Disk;
use PmsApp::GuestFile;
use PmsApp::Prefix;
use PmsApp::Token;

# mistake says what is wrong with the command line, or returns ''.
sub mistake {
    my ($options, $number, $verb, @paths) = @_;
    return 'files needs the number of a guest, and then list or get'
        if ($number // '') !~ /\A[1-9][0-9]{2,8}\z/ || ($verb // '') !~ /\A(?:list|ls|get)\z/;
    return 'get needs a path' if $verb eq 'get' && !@paths;
    return '--to needs get' if defined($options->{to}) && $verb ne 'get';
    return '--snapshot excludes --run and --from'
        if defined($options->{snapshot}) && any { defined } @$options{qw(run from)};
    return '';
}

# run returns only by an error.
sub run {
    my ($options, $number, $verb, @paths) = @_;
    die "this needs the current program pmsapp, which need not run a node here: apt install pmsapp\n"
        if PmsApp::Deadline::attempt(sub { PmsApp::Deadline::run(qw(pmsapp files --help)) });
    my @found = defined($options->{snapshot}) ? in_snapshot($options, $number) : in_run($options, $number);
    my ($letter, @arguments) = ('a');
    for my $disk (chosen($options->{disk}, @found)) {
        if (!$disk->{export}) {
            note("Warning: $disk->{label} is left out: $disk->{note}");
            next;
        }
        my $device = 'sd' . $letter++;
        note("$device is $disk->{label}" . ($disk->{note} ? " ($disk->{note})" : ''));
        note("The paths of this mount point begin with $device:/") if ($disk->{key} // '') =~ /\Amp/;
        PmsApp::Backup::Nbd::try_export($disk->{export});
        push @arguments, '--disk=nbd+unix:///' . PmsApp::Client::segment($disk->{export}) . '?socket='
            . PmsApp::Client::segment(PmsApp::GuestFile::at(PmsApp::Backup::Overlay::SOCKET));
    }
    die defined($options->{snapshot})
        ? "guest $number has no disk with the snapshot '$options->{snapshot}': its page in pmsApp lists them\n"
        : "the run has no disk of guest $number: pmsapp-guests list --runs shows the other runs\n"
        if !@arguments;
    push @arguments, "--to=$options->{to}" if defined($options->{to});
    push @arguments, '--json' if $options->{json};
    exec('pmsapp', 'files', $verb, @arguments, '--', @paths) or die "pmsapp: $!\n";
}

# note prints to standard error, because standard output may be JSON.
sub note {
    my ($text) = @_;
    print {*STDERR} PmsApp::Backup::Log::plain($text), "\n";
    return;
}

# chosen returns the disks with these keys or names. By default it takes all that can have a file system, but no unused
# ones: these are often older copies, whose volume groups would clash with the present ones.
sub chosen {
    my ($wanted, @disks) = @_;
    $_->{label} = join(', ', $_->{key} // (), $_->{name} // ()) for @disks;
    @disks = sort { $a->{label} cmp $b->{label} } @disks;
    return grep {
        ($_->{key} // '') !~ /\A(?:efidisk|tpmstate|unused)/ && ($_->{name} // '') !~ /-(?:cloudinit\z|state-|fleece-)/
    } @disks if !$wanted;
    for my $word (@$wanted) {
        die "there is no disk '$word', only: " . join('; ', map { $_->{label} } @disks) . "\n"
            if @disks && !any { is_called($_, $word) } @disks;
    }
    return grep { is_called($_, @$wanted) } @disks;
}

sub is_called {
    my ($disk, @words) = @_;
    return any { $_ eq ($disk->{key} // '') || $_ eq ($disk->{name} // '') } @words;
}

sub storage_names {
    my ($options) = @_;
    return @{ $options->{storage} // [sort keys %{ PmsApp::Backup::Run::storages() }] };
}

# in_run and in_snapshot return disks with their `key` in the guest's configuration and their `name`, as far as these
# are known. A disk has either an NBD `export`, or a `note` that says why not.
sub in_run {
    my ($options, $number) = @_;
    note('Opening the repository');
    my $run = PmsApp::Backup::Run::load($options);
    note(PmsApp::Backup::Run::title($_)) for @{ $run->{answers} };
    my $guest = $run->{guests}->{$number}
        or return map { named_in_run($options, $number, $_) } storage_names($options);
    my $sources = $guest->{sources};
    return (map { backed_up($sources->{$_}, $_) } keys %$sources),
        map { { key => $_->{key}, note => 'the run has no backup of it' } }
        grep { !$sources->{ $_->{key} } } @{ $guest->{disks} // [] };
}

# named_in_run finds the disks by their names, in a run that lacks the guest's configuration.
sub named_in_run {
    my ($options, $number, $storeid) = @_;
    my ($run) = @{ PmsApp::Backup::Run::load({ %$options, storage => [$storeid] })->{answers} };
    my $prefix = (PmsApp::Token::of($storeid))[1];
    return map { backed_up({ %$_, storeid => $storeid }) } grep { $_->{owner} eq $number }
        map { PmsApp::Backup::Run::source($run, $prefix, $_) } keys %{ $run->{backups} };
}

sub backed_up {
    my ($source, $key) = @_;
    my $export = PmsApp::Backup::Nbd::export_name('backup', @$source{qw(storeid repository backup size)});
    return { %$source{qw(name note)}, key => $key, export => $export };
}

sub in_snapshot {
    my ($options, $number) = @_;
    my (@disks, %elsewhere);
    for my $storeid (storage_names($options)) {
        my $scfg = PmsApp::Backup::Run::storages()->{$storeid} // die "this host has no storage '$storeid' of pmsApp\n";
        my ($client, $prefix) = (PmsApp::Disk::client_of($storeid, $scfg), (PmsApp::Token::of($storeid))[1]);
        my $query = PmsApp::Backup::Run::query(prefix => $prefix);
        my ($guests) = $client->ask('GET', "/v1/guests?$query");
        my $guest = first { $_->{id} eq $number } @{ $guests // [] };
        my %keys = map { $_->{volume} ? ($_->{volume} => $_->{key}) : () } @{ $guest->{disks} // [] };
        $elsewhere{ $_->{key} } = 1 for grep { !$_->{volume} && !$_->{optional} } @{ $guest->{disks} // [] };
        for my $v (grep { !$_->{share} && !$_->{scratch} } @{ $client->call('GET', "/v1/volumes?$query") }) {
            my ($name, $owner) = PmsApp::Prefix::disk($prefix, $v->{name}) or next;
            my $key = $keys{ $v->{name} };
            next if !$key && $owner ne $number;
            my $snapshot = PmsApp::Disk->new($storeid, $scfg, $name)->find('snapshots', $options->{snapshot});
            # The key is that of today. A disk that is unused now may have been in use at the time of the snapshot.
            undef $key if $snapshot && ($key // '') =~ /\Aunused/;
            push @disks, { key => $key, name => $name, $snapshot
                ? (export => PmsApp::Backup::Nbd::export_name('snapshot', $storeid, $name, @$snapshot{qw(id size)}))
                : (note => 'it has no such snapshot') };
        }
    }
    return @disks, map { { key => $_, note => 'it is on another storage' } } keys %elsewhere;
}

1;
