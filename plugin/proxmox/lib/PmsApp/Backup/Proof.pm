package PmsApp::Backup::Proof;

# Starts a copy of a guest from its backup, without a network or devices of the host, waits for its guest agent, and
# removes the copy. The cluster keeps the result, unless the copy was made from a recovery point: that says nothing
# about the guest's backups.

use strict;
use warnings;

use List::Util qw(any first uniq);

use PVE::Cluster;

use PmsApp::Backup::Disks;
use PmsApp::Backup::Host;
use PmsApp::Backup::Identity;
use PmsApp::Backup::Log;
use PmsApp::Backup::Overlay;
use PmsApp::Backup::Plan;
use PmsApp::Backup::Qmp;
use PmsApp::Backup::Run;
use PmsApp::Backup::Start;
use PmsApp::Deadline;
use PmsApp::GuestFile;
use PmsApp::Snapshots;

use constant MONTH => 30 * 86_400;

# due returns the numbers of this host's guests whose monthly proof is due. One that has failed is due again at once.
sub due {
    return if !any { $_->{'pmsapp-prove'} } values %{ PmsApp::Backup::Run::storages() };
    my %is_own = map { $_->{id} => 1 } PmsApp::GuestFile::own();
    my @all = grep { $_->{disk}->{scfg}->{'pmsapp-prove'} } PmsApp::Backup::Run::volumes();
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
        my @keepers = $guest->{is_point} ? ()
            : grep { ($_->{guest_state}->{id} // '') eq $guest->{id} } PmsApp::Backup::Run::volumes();
        my $has_succeeded = any { $_->{guest_state}->{succeeded} } @keepers;
        my ($result, $why, $was_hindered) = prove($guest, $options, $has_succeeded);
        my %words = (started => 'its copy has started', failed => 'its copy has not started', unknown => 'not known');
        PmsApp::Backup::Log::line("Guest $guest->{id}: $words{$result}" . ($why ? ": $why" : '.'));
        my %body = (result => $result, why => substr(PmsApp::Backup::Log::plain($why // ''), 0, 500));
        # A proof that could not be made must not end the warning about one that has failed.
        @keepers = grep { ($_->{guest_state}->{proof} // '') ne 'failed' } @keepers if $was_hindered;
        $_->{client}->call('POST', "/v1/guests/$guest->{id}/proof", { %body, prefix => $_->{prefix} })
            for map { $_->{disk} } @keepers;
        $ok = 0 if $result eq 'failed';
    }
    return $ok;
}

# prove returns the result, the reason for it, and whether the host or the cluster has hindered the proof.
sub prove {
    my ($guest, $options, $has_succeeded) = @_;
    my $settings = PmsApp::GuestFile::by_key($guest->{config});
    return (unknown => 'a container has no guest agent') if $guest->{type} ne 'qemu';
    return (unknown => 'it has no guest agent')
        if !any { PmsApp::GuestFile::is_on(s/\Aenabled=//r) } split(/,/, $settings->{agent} // '');
    return (unknown => 'its host has too little free memory for a copy', 1)
        if PmsApp::GuestFile::memory($guest->{config}) > PmsApp::Backup::Host::spare_memory();
    my ($file, $answers, @result) = (PmsApp::GuestFile->new('qemu', free_number()));
    $file->create(PmsApp::GuestFile::COPY . "\n");
    local @SIG{qw(HUP INT TERM)} = (sub { die "interrupted\n" }) x 3;
    PmsApp::Deadline::within(PmsApp::Deadline::FOR_EVER, sub {
        PmsApp::Deadline::ensure(sub {
            @result = PmsApp::Deadline::within(1800, sub { start($guest, $file) });
            $answers = !@result && agent_answers($file->{id}, $options->{timeout});
        }, 300, sub { remove($file) });
    });
    return @result ? @result : 'started' if @result || $answers;
    my $silent = "its guest agent did not answer within $options->{timeout} seconds";
    return (failed => $silent) if $has_succeeded || original_answers($guest);
    return (unknown => "$silent, and may not be installed");
}

# free_number returns a number that no guest and no disk has. It is random, because other hosts choose theirs, too.
sub free_number {
    PVE::Cluster::cfs_update();
    my %taken = (%{ PmsApp::GuestFile::places() }, map { $_->{disk}->{vmid} => 1 } PmsApp::Backup::Run::volumes());
    my @numbers = List::Util::shuffle(map { PmsApp::GuestFile::FIRST_COPY + $_ } 0 .. 999);
    return (first { !$taken{$_} } @numbers) // die "no number is free for a copy\n";
}

# start returns nothing if the copy runs, and else what `prove` does. Until `qm start` only a fault of the backup is a
# failure.
sub start {
    my ($guest, $file) = @_;
    PmsApp::Backup::Log::line("Guest $guest->{id}: starting a copy as $file->{id}");
    my $plan;
    my $error = PmsApp::Deadline::attempt(
        sub { $plan = PmsApp::Backup::Plan->new($guest, id => $file->{id}, is_copy => 1, takes => sub { 0 }) });
    return (failed => $error) if $error;
    if ($error = PmsApp::Deadline::attempt(sub { prepare($plan) })) {
        return (any { $_->{source}->{is_damaged} } @{ $plan->{disks} }) ? (failed => $error) : (unknown => $error, 1);
    }
    $error = PmsApp::Deadline::attempt(
        sub { PmsApp::Deadline::run_task('qm', 'start', $file->{id}, PmsApp::Backup::Start::FROM_BACKUP) }) or return;
    # Proxmox' errors quote the configuration. Readers see the reason of a result, so it must not have them.
    PmsApp::Backup::Log::line("  $error");
    return (failed => "qm start $file->{id} has failed, and Proxmox' task log says why");
}

# prepare makes the disks and the configuration of a copy.
sub prepare {
    my ($plan) = @_;
    PmsApp::Backup::Disks::look_at($plan, $_, { live => 1 }) for @{ $plan->{disks} };
    PmsApp::Backup::Log::line("  $_") for @{ $plan->{notes} }, @{ $plan->{lacks} };
    PmsApp::Backup::Disks::begin($plan, {});
    while (!PmsApp::Backup::Disks::is_usable($plan)) {
        PmsApp::Deadline::pause(0.5) or die "its disks were not restored in time\n";
    }
    PmsApp::Backup::Identity::save_new($plan->{file},
        PmsApp::GuestFile::COPY . "\nname: proof-of-$plan->{guest}->{id}\n" . $plan->text);
    return;
}

# original_answers tells whether the agent of the real guest answers. A guest with its number may be quite another one,
# above all at a standby site.
sub original_answers {
    my ($guest) = @_;
    my $file = PmsApp::GuestFile->new('qemu', $guest->{id});
    return 0 if $guest->{is_point} || PmsApp::Backup::Identity::mismatch($file, $guest);
    return agent_answers($guest->{id}, 0);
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
    PmsApp::Deadline::run_task('qm', 'stop', $file->{id}, '--skiplock', 1) if $runs;
    PmsApp::Backup::Overlay::discard($_)
        for grep { $_->{vmid} eq $file->{id} } map { $_->{disk} } PmsApp::Backup::Run::volumes();
    unlink(PmsApp::GuestFile::at($file->{path})) or die "$file->{path} cannot be removed: $!\n";
    return;
}

1;
