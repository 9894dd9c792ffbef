package PmsApp::Backup::Restore;

# Restores guests. It overwrites no disk, and goes on when it is repeated. The restore of one guest has its `id`, the
# `guest` of the run, its `file`, `journal` and `order`, and a `plan` unless the guest has its configuration.

use strict;
use warnings;

use JSON ();
use List::Util qw(any first);

use PVE::Cluster;
use PVE::INotify;

use PmsApp::Backup::Disks;
use PmsApp::Backup::Former;
use PmsApp::Backup::HaWait;
use PmsApp::Backup::Identity;
use PmsApp::Backup::Journal;
use PmsApp::Backup::Log;
use PmsApp::Backup::Merge;
use PmsApp::Backup::Plan;
use PmsApp::Backup::Point;
use PmsApp::Backup::Replace;
use PmsApp::Backup::Start;
use PmsApp::Deadline;
use PmsApp::GuestFile;

# guests restores guests of a run, and tells whether all went well. One that fails does not stop the others. Besides
# those of the command line, the options have the `command` and the `runs` for the journals.
sub guests {
    my ($options, @guests) = @_;
    my ($ok, @restores) = (1);
    my $attempt = sub {
        my ($restore, $code) = @_;
        my $error = PmsApp::Deadline::attempt($code) or return;
        PmsApp::Backup::Log::line("Guest $restore->{id}: $error");
        ($ok, $restore->{has_ended}) = (0, 1);
    };
    my %order = map { $_->{id} => PmsApp::GuestFile::start_order($_->{config}) } @guests;
    for my $guest (sort { $order{ $a->{id} } <=> $order{ $b->{id} } || $a->{id} <=> $b->{id} } @guests) {
        my $restore = { id => $options->{as} // $guest->{id}, guest => $guest, order => $order{ $guest->{id} } };
        $attempt->($restore, sub { push @restores, $restore if decide($restore, $options) });
    }
    return $ok if $options->{'dry-run'};
    my $starts = PmsApp::Backup::Start->new($options, @restores);
    while (my @open = grep { !$_->{has_ended} } @restores) {
        my $next = first { !$_->{has_begun} } @open;
        $attempt->($next, sub { begin($next, $options) }) if $next;
        for my $restore (grep { $_->{has_begun} } @open) {
            $attempt->($restore,
                sub { $restore->{has_ended} = commit($restore, $options) && $starts->attempt($restore) });
        }
        PmsApp::Deadline::pause(0.5) if !$next && any { !$_->{has_ended} } @open;
    }
    $ok = PmsApp::Backup::Merge::finish({}) && $ok if $options->{live} && !$options->{'no-wait'};
    PVE::Cluster::cfs_update();
    for my $restore (@restores) {
        $attempt->($restore, sub { PmsApp::Backup::Former::to_trash($restore->{journal}) });
    }
    $_->{journal}->end for $ok ? @restores : ();
    return $ok;
}

# decide finds out whether a restore begins or goes on, and prints what will be done. It returns false if the guest is
# skipped.
sub decide {
    my ($restore, $options) = @_;
    my ($id, $guest) = @$restore{qw(id guest)};
    my ($file, $place) = (PmsApp::GuestFile->new($guest->{type}, $id), PmsApp::GuestFile::places()->{$id});
    $restore->{file} = $file;
    $restore->{lock} = PmsApp::Backup::Journal::hold($id) || die "another task works on it\n" if !$options->{'dry-run'};
    my $is_promoted = $guest->{is_point} && $id eq $guest->{id};
    PmsApp::Backup::Point::find_disks($guest) if $is_promoted;
    my $journal = PmsApp::Backup::Journal::current($id);
    my %fields = (guest => $guest->{id}, replace => $options->{replace} ? 1 : 0, runs => $options->{runs});
    my $is_committed = $journal && $journal->is_committed;
    my $json = JSON->new->canonical;
    if ($is_committed && $json->encode({ %$journal{ keys %fields } }) eq $json->encode(\%fields)) {
        PmsApp::Backup::Log::line("Guest $id exists, and is restored from this run already.");
        $journal->save if delete($journal->{staged}) && !$options->{'dry-run'};
        @$restore{qw(journal has_begun is_committed)} = ($journal, 1, 1);
        return 1;
    }
    my $exists = $place && !PmsApp::Backup::Journal::is_reserved($file);
    return keep($restore, $place, $options) if $exists && $is_promoted;
    return skip($restore, $place, $options) if $exists && !$options->{replace};
    if ($exists) {
        die "it is on $place->{node}: run the command there\n" if $place->{node} ne PVE::INotify::nodename();
        die "its number belongs to another kind of guest now: use --as\n" if $place->{type} ne $guest->{type};
        check_identity($restore, $options);
        PmsApp::Backup::HaWait::for_stop($file);
        PmsApp::Backup::Replace::check($file);
        my $before = $journal && !$is_committed && $journal->{staged} ? $journal : {};
        $restore->{staged_before} = $before->{staged} // {};
        $fields{began} = $before->{began} // time();
    }
    $restore->{journal} = PmsApp::Backup::Journal->new($file, %fields, command => $options->{command});
    $restore->{plan} = plan($restore, $options);
    return 1;
}

# skip is `decide` for a guest whose number is taken. That is an error, except with --all.
sub skip {
    my ($restore, $place, $options) = @_;
    my ($id, $guest) = @$restore{qw(id guest)};
    my $taken = "there is a guest $id on $place->{node}: choose another number with --as";
    die "$taken\n" if $options->{as};

    my $mismatch = PmsApp::Backup::Identity::mismatch(PmsApp::GuestFile->in_place($place, $id), $guest);
    if ($options->{all}) {
        return PmsApp::Backup::Log::line("Guest $id exists, and stays as it is.") if !$mismatch;
        return PmsApp::Backup::Log::line("Guest $id stays as it is: $mismatch. Restore that one with --as.");
    }

    die "$mismatch: choose another number with --as\n" if $mismatch;
    die "$taken, or take that guest back to the backup with --replace\n";
}

# check_identity dies if --replace would replace another guest than that of the backup.
sub check_identity {
    my ($restore, $options) = @_;
    my $mismatch = PmsApp::Backup::Identity::mismatch($restore->{file}, $restore->{guest});
    return if !$mismatch || $options->{'allow-identity-mismatch'};

    die "$mismatch: restore with --as instead of --replace. To replace that guest all the same, and move its disks to "
        . "the trash, add --allow-identity-mismatch\n";
}

# keep is `decide` for a guest of a recovery point that exists. Only its start is left to do. Its journal is not saved,
# so a repeated command compares the guest again.
sub keep {
    my ($restore, $place, $options) = @_;
    my ($id, $guest, $file) = @$restore{qw(id guest file)};
    die "its number belongs to another kind of guest here, so it is not started\n" if $place->{type} ne $guest->{type};
    if ($place->{node} ne PVE::INotify::nodename()) {
        die "it is on $place->{node}: run the command there\n" if !$options->{all};
        return PmsApp::Backup::Log::line("Guest $id is on $place->{node}. To start it, run the command there, too.");
    }
    my @lacks = PmsApp::Backup::Point::compare($file, $guest, $options);
    my $journal = PmsApp::Backup::Journal->new($file, lacks => \@lacks, is_unsaved => 1);
    @$restore{qw(journal has_begun is_committed)} = ($journal, 1, 1);
    return 1;
}

# plan asks its questions, prints what will be done, and returns the plan.
sub plan {
    my ($restore, $options) = @_;
    my ($id, $guest, $before) = @$restore{qw(id guest staged_before)};
    PmsApp::Backup::Log::line("Guest $guest->{id}" . ($guest->{name} ? " ($guest->{name})" : '') . ':');
    my $plan = PmsApp::Backup::Plan->new($guest, id => $id, replaces => !!$before,
        is_twin => $id ne $guest->{id} && !!PmsApp::GuestFile::places()->{ $guest->{id} },
        takes => sub {
            PmsApp::Backup::Log::line("  This reaches beyond the guest, and needs your trust in the backup: $_[0]");
            return $options->{trust} || $options->{'dry-run'} || PmsApp::Backup::Log::agrees('  Take it?');
        });
    $restore->{journal}->{staged} = PmsApp::Backup::Replace::stage($plan, $before) if $before;
    PmsApp::Backup::Disks::look_at($plan, $_, $options) for @{ $plan->{disks} };
    $plan->note("$_->{volid} " . ($_->{name} ? 'goes to the trash at the end.' : 'stays, as an unused disk.'))
        for $before ? PmsApp::Backup::Replace::left_over($plan) : ();
    PmsApp::Backup::Log::line("  $_") for @{ $plan->{notes} }, @{ $plan->{lacks} };
    return $plan;
}

# begin takes the number of a new guest, and has the disks restored.
sub begin {
    my ($restore, $options) = @_;
    my ($file, $plan) = @$restore{qw(file plan)};
    if ($plan->{replaces}) {
        PmsApp::Backup::Replace::abandon($plan, $restore->{staged_before});
    } elsif (!PmsApp::Backup::Journal::is_reserved($file)) {
        $file->create(PmsApp::Backup::Journal::RESERVED);
    } elsif (!length($file->text)) {
        $file->replace(PmsApp::Backup::Journal::RESERVED);
    }
    $restore->{journal}->save;
    PmsApp::Backup::Disks::begin($plan, $options);
    $restore->{has_begun} = 1;
    return;
}

# commit writes the configuration when the disks can be used, and tells whether it is written.
sub commit {
    my ($restore, $options) = @_;
    my ($id, $file, $plan, $journal) = @$restore{qw(id file plan journal)};
    return 1 if $restore->{is_committed};
    return 0 if !PmsApp::Backup::Disks::is_usable($plan);
    my $lock = $file->try_lock or return PmsApp::Backup::Log::progress("Guest $id", 'another task works on it');
    die "its configuration has been changed meanwhile, and stays as it is\n"
        if !$plan->{replaces} && $file->text ne PmsApp::Backup::Journal::RESERVED;
    check_identity($restore, $options) if $plan->{replaces}; # Its number may have gone to another guest meanwhile.
    my ($text, $former) = $plan->{replaces} ? PmsApp::Backup::Replace::exchange($plan, $journal) : $plan->text;
    my @disks = map { +{ %{ $_->{disk} }{qw(storeid name)}, backup => $_->{disk}->get->{restored_from} // '' } }
        grep { !$plan->{replaces} || !$_->{is_kept} } @{ $plan->{disks} };
    $journal->save(disks => \@disks, lacks => $plan->{lacks}, former => $former);
    $file->replace_rules($plan->{rules}) if $plan->{rules} ne $file->rules;
    PmsApp::Backup::Identity::save($file, $text);
    $journal->save if delete $journal->{staged}; # They are the guest's now: no later command may reuse or delete them.
    my $is_live = any { $_->{overlay} } @{ $plan->{disks} };
    PmsApp::Backup::Log::line(
        "Guest $id " . ($is_live ? 'can run. Its restore goes on even if you end this command.' : 'is restored.'));
    return $restore->{is_committed} = 1;
}

1;
