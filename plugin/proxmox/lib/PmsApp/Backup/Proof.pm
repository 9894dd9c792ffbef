package PmsApp::Backup::Proof;

# Starts a copy of a guest from its backup, without a network or devices of the host, waits for its guest agent, and
# removes the copy. The cluster keeps the result.

use strict;
use warnings;

use List::Util qw(any first uniq);

use PVE::Cluster;

use PmsApp::Backup::Host;
use PmsApp::Backup::Log;
use PmsApp::Backup::Overlay;
use PmsApp::Backup::Plan;
use PmsApp::Backup::Qmp;
use PmsApp::Backup::Restore;
use PmsApp::Backup::Run;
use PmsApp::Client;
use PmsApp::Deadline;
use PmsApp::Disk;
use PmsApp::GuestFile;
use PmsApp::Prefix;
use PmsApp::Snapshots;
use PmsApp::Token;

# A copy leaves SPARE MiB of the host's memory free.
use constant { SPARE => 512, MONTH => 30 * 86_400 };

# volumes returns the volumes of all storages, each with its PmsApp::Disk in `disk`.
sub volumes {
    my ($storages, @all) = (PmsApp::Backup::Run::storages());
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

# due returns the numbers of this host's guests whose monthly proof is due. One that has failed is due again at once.
sub due {
    return if !any { $_->{'pmsapp-prove'} } values %{ PmsApp::Backup::Run::storages() };
    my %is_own = map { $_->{id} => 1 } PmsApp::GuestFile::own();
    my @all = grep { $_->{disk}->{scfg}->{'pmsapp-prove'} } volumes();
    my %has_backup = map { $_->{disk}->{vmid} => 1 } grep { $_->{backups} } @all;
    return uniq map { $_->{id} }
        grep { ($_->{proof} // 'failed') eq 'failed' || time() - PmsApp::Snapshots::seconds($_->{tried}) >= MONTH }
        grep { $is_own{ $_->{id} } && $has_backup{ $_->{id} } } map { $_->{guest_state} // () } @all;
}

# alone returns the lock under which proofs run on this host. It first removes the copies of one that was killed.
sub alone {
    my $lock = PmsApp::GuestFile::hold('/run/pmsapp-proxmox/proof.lock') or die "another proof runs on this host\n";
    remove($_) for PmsApp::GuestFile::own();
    return $lock;
}

# guests proves one guest after the other, and tells whether none has failed.
sub guests {
    my ($options, @guests) = @_;
    my $ok = 1;
    for my $guest (@guests) {
        my @keepers = grep { $_->{guest_state} && $_->{guest_state}->{id} eq $guest->{id} } volumes();
        my ($result, $why) = prove($guest, $options, any { $_->{guest_state}->{succeeded} } @keepers);
        my %words = (started => 'its copy has started', failed => 'its copy has not started', unknown => 'not known');
        PmsApp::Backup::Log::line("Guest $guest->{id}: $words{$result}" . ($why ? ": $why" : '.'));
        my %body = (result => $result, why => substr(PmsApp::Backup::Log::plain($why // ''), 0, 500));
        $_->{client}->call('POST', "/v1/guests/$guest->{id}/proof", { %body, prefix => $_->{prefix} })
            for map { $_->{disk} } @keepers;
        $ok = 0 if $result eq 'failed';
    }
    return $ok;
}

# prove returns the result, and the reason for it.
sub prove {
    my ($guest, $options, $has_succeeded) = @_;
    my $settings = PmsApp::GuestFile::by_key($guest->{config});
    return (unknown => 'a container has no guest agent') if $guest->{type} ne 'qemu';
    return (unknown => 'it has no guest agent')
        if !any { PmsApp::GuestFile::is_on(s/\Aenabled=//r) } split(/,/, $settings->{agent} // '');
    return (unknown => 'its host has too little free memory for a copy')
        if ((($settings->{memory} // '') =~ /(\d+)/)[0] // 512) + SPARE > PmsApp::Backup::Host::free_memory();
    my ($file, $error, $answers) = (PmsApp::GuestFile->new('qemu', free_number()));
    $file->create(PmsApp::GuestFile::COPY . "\n");
    local @SIG{qw(HUP INT TERM)} = (sub { die "interrupted\n" }) x 3;
    PmsApp::Deadline::within(PmsApp::Deadline::FOR_EVER, sub {
        PmsApp::Deadline::ensure(sub {
            $error = PmsApp::Deadline::attempt(sub { PmsApp::Deadline::within(1800, sub { start($guest, $file) }) });
            $answers = !$error && agent_answers($file->{id}, $options->{timeout});
        }, 300, sub { remove($file) });
    });
    return $error ? (failed => $error) : 'started' if $error || $answers;
    my $silent = "its guest agent did not answer within $options->{timeout} seconds";
    return (failed => $silent) if $has_succeeded || agent_answers($guest->{id}, 0);
    return (unknown => "$silent, and may not be installed");
}

# free_number returns a number that no guest and no disk has. It is random, because other hosts choose theirs, too.
sub free_number {
    PVE::Cluster::cfs_update();
    my %taken = (%{ PmsApp::GuestFile::places() }, map { $_->{disk}->{vmid} => 1 } volumes());
    my @numbers = List::Util::shuffle(map { PmsApp::GuestFile::FIRST_COPY + $_ } 0 .. 999);
    return (first { !$taken{$_} } @numbers) // die "no number is free for a copy\n";
}

sub start {
    my ($guest, $file) = @_;
    PmsApp::Backup::Log::line("Guest $guest->{id}: starting a copy as $file->{id}");
    my $plan = PmsApp::Backup::Plan->new($guest, id => $file->{id}, is_copy => 1, takes => sub { 0 });
    PmsApp::Backup::Restore::look_at($plan, $_, { live => 1 }) for @{ $plan->{disks} };
    PmsApp::Backup::Log::line("  $_") for @{ $plan->{notes} }, @{ $plan->{lacks} };
    PmsApp::Backup::Restore::begin($plan, {});
    while (!PmsApp::Backup::Restore::is_usable($plan)) {
        PmsApp::Deadline::pause(0.5) or die "its disks were not restored in time\n";
    }
    $file->replace(PmsApp::GuestFile::COPY . "\nname: proof-of-$guest->{id}\n" . $plan->text);
    my $error = PmsApp::Deadline::attempt(sub { PmsApp::Deadline::run('qm', 'start', $file->{id}) }) or return;
    # Proxmox' errors quote the configuration. Readers see the reason of a result, so it must not have them.
    PmsApp::Backup::Log::line("  $error");
    die "qm start $file->{id} has failed, and Proxmox' task log says why\n";
}

sub agent_answers {
    my ($id, $seconds) = @_;
    my $until = PmsApp::Deadline::now() + $seconds;
    while (PmsApp::Deadline::attempt(sub { PmsApp::Deadline::run(qw(qm guest cmd), $id, 'ping') })) {
        return 0 if PmsApp::Deadline::now() >= $until;
        PmsApp::Deadline::pause(2);
    }
    return 1;
}

# remove deletes a copy, and leaves any other guest alone. The file goes last, so the next proof finds what is left.
sub remove {
    my ($file) = @_;
    return if !$file->is_copy;
    my $runs = PmsApp::Backup::Qmp::ask($file->{id}, 'query-status');
    PmsApp::Deadline::run('qm', 'stop', $file->{id}, '--skiplock', 1) if $runs;
    PmsApp::Backup::Overlay::discard($_) for grep { $_->{vmid} eq $file->{id} } map { $_->{disk} } volumes();
    unlink(PmsApp::GuestFile::at($file->{path})) or die "$file->{path} cannot be removed: $!\n";
    return;
}

1;
