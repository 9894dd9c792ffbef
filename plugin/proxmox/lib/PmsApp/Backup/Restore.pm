package PmsApp::Backup::Restore;

# Carries out the plans for guests. It overwrites neither a guest nor a disk, and goes on when it is repeated.

use strict;
use warnings;

use List::Util qw(any);

use PmsApp::Backup::Cache;
use PmsApp::Backup::Log;
use PmsApp::Backup::Merge;
use PmsApp::Backup::Overlay;
use PmsApp::Backup::Plan;
use PmsApp::Backup::Run;
use PmsApp::Deadline;
use PmsApp::GuestFile;
use PmsApp::Images;
use PmsApp::Storage;

# The configuration that holds the number of a guest until its disks can be used.
use constant RESERVED => "#pmsApp restores this guest. If that was interrupted, repeat the command.\nlock: create\n";

# guests restores guests of a run, and tells whether all went well. One that fails does not stop the others.
sub guests {
    my ($options, @guests) = @_;
    my ($ok, @plans) = (1);
    my $succeeds = sub {
        my ($id, $code) = @_;
        my $error = PmsApp::Deadline::attempt($code) or return 1;
        PmsApp::Backup::Log::line("Guest $id: $error");
        return $ok = 0;
    };
    for my $guest (sort { place_in_order($a) <=> place_in_order($b) || $a->{id} <=> $b->{id} } @guests) {
        $succeeds->($guest->{id}, sub { push @plans, plan($guest, $options) });
    }
    return $ok if $options->{'dry-run'};
    my @waiting;
    while (@plans || @waiting) {
        my $next = shift @plans;
        push @waiting, $next if $next && $succeeds->($next->{id}, sub { reserve($next); begin($next, $options) });
        @waiting = grep {
            my ($plan, $is_done) = ($_, 0);
            $succeeds->($plan->{id}, sub { $is_done = is_usable($plan) && complete($plan, $options) }) && !$is_done;
        } @waiting;
        PmsApp::Deadline::pause(0.5) if @waiting && !@plans;
    }
    return $ok if !$options->{live} || $options->{'no-wait'};
    return PmsApp::Backup::Merge::finish({}) && $ok;
}

sub place_in_order {
    my ($guest) = @_;
    return $guest->{config} =~ /^startup: (?:.*order=)?(\d+)/m ? $1 : PmsApp::Deadline::FOR_EVER;
}

# plan asks its questions, prints what will be done, and returns the plan, or nothing if the guest is skipped.
sub plan {
    my ($guest, $options) = @_;
    my ($id, $places) = ($options->{as} // $guest->{id}, PmsApp::GuestFile::places());
    if ($places->{$id} && PmsApp::GuestFile->new($guest->{type}, $id)->text ne RESERVED) {
        die "there is a guest $id on $places->{$id}->{node}: choose another number with --as\n" if !$options->{all};
        return PmsApp::Backup::Log::line("Guest $id exists, and stays as it is.");
    }
    PmsApp::Backup::Log::line("Guest $guest->{id}" . ($guest->{name} ? " ($guest->{name})" : '') . ':');
    my $plan = PmsApp::Backup::Plan->new($guest, id => $id,
        is_twin => $id ne $guest->{id} && !!$places->{ $guest->{id} },
        takes => sub {
            PmsApp::Backup::Log::line("  This reaches beyond the guest, and needs your trust in the backup: $_[0]");
            return $options->{trust} || $options->{'dry-run'} || PmsApp::Backup::Log::agrees('  Take it?');
        });
    look_at($plan, $_, $options) for @{ $plan->{disks} };
    PmsApp::Backup::Log::line("  $_") for @{ $plan->{notes} }, @{ $plan->{lacks} };
    return $plan;
}

# look_at compares a disk of a plan with the storage, and decides how the guest gets it.
sub look_at {
    my ($plan, $entry, $options) = @_;
    my ($disk, $source) = @$entry{qw(disk source)};
    my $overlay = PmsApp::Backup::Overlay::of($disk);
    my ($v, $above) = map { scalar($_->find) } $disk, $overlay;
    my $has_writes = PmsApp::Backup::Overlay::has_writes($above);
    die "another guest runs from the backup of $disk->{name}: repeat the command after pmsapp-guests finish\n"
        if $has_writes && $disk->{vmid} ne $plan->{id};
    my $is_other = $v && !PmsApp::Backup::Run::is_from($v, $source)
        || $has_writes && PmsApp::Backup::Overlay::source($above)->{backup} ne $source->{backup};
    die "the storage has a disk $disk->{name} that is not from this run: choose another number with --as, or use the "
        . "disk as it is with --keep-disks\n"
        if $is_other && !$options->{'keep-disks'};
    $entry->{is_needed} = !$is_other && (!$v || $v->{restoring});
    $entry->{has_writes} = $has_writes;
    $entry->{overlay} = $overlay
        if $has_writes || $entry->{is_needed} && $options->{live} && $plan->may_run_from_backup($entry);
    $entry->{comes_later} = $entry->{is_needed} && $options->{live} && $entry->{key} =~ /\Aunused/;
    if ($entry->{overlay}) {
        $entry->{own_cache} = $entry->{options}->{cache};
        $entry->{options}->{cache} = PmsApp::Backup::Cache::MODE;
        # With this Proxmox refuses the overlay on a host whose older plugin would take it for a raw disk.
        $entry->{options}->{format} = 'qcow2';
    }
    $entry->{volname} = $entry->{overlay} ? $overlay->{name}
        : PmsApp::Storage::template_of($v && PmsApp::Storage::parent($disk->{prefix}, $v)) . $disk->{name};
    my $how = $entry->{overlay} ? 'runs from its backup' : $entry->{is_needed} ? 'from its backup' : 'is there already';
    $how .= ', in the background: pmsapp status shows the progress' if $entry->{comes_later};
    PmsApp::Backup::Log::line("  $entry->{key}: $disk->{storeid}:$disk->{name} $how");
    return;
}

# reserve takes the number of a guest, and keeps other commands from working on it.
sub reserve {
    my ($plan) = @_;
    $plan->{lock} = $plan->{file}->try_lock or die "another task works on it\n";
    $plan->{file}->create(RESERVED) if $plan->{file}->text ne RESERVED;
    return;
}

# begin has the disks restored, and makes the overlays. A copy for a proof has no disks below its overlays.
sub begin {
    my ($plan, $options) = @_;
    for my $entry (sort { $a->{source}->{size} <=> $b->{source}->{size} } @{ $plan->{disks} }) {
        my ($disk, $source, $overlay) = @$entry{qw(disk source overlay)};
        if ($overlay && !$entry->{has_writes}) {
            PmsApp::Backup::Overlay::discard($overlay);
            PmsApp::Images::create_volume($overlay, PmsApp::Backup::Overlay::bytes_for($source), 1);
            PmsApp::Backup::Overlay::prepare($overlay, $source);
        }
        PmsApp::Backup::Cache::remember($overlay, $entry->{own_cache}) if $overlay;
        next if !$entry->{is_needed} || $overlay && $plan->{is_copy};
        PmsApp::Backup::Run::begin($disk, $source, scratch => $overlay || $plan->{is_copy}, %$options{'incomplete'});
    }
    return;
}

# is_usable tells whether all disks are whole that the guest has to wait for.
sub is_usable {
    my ($plan) = @_;
    for my $entry (grep { !$_->{overlay} && !$_->{comes_later} && !$_->{is_whole} } @{ $plan->{disks} }) {
        my ($disk, $v) = ($entry->{disk}, $entry->{disk}->get);
        if (my $state = PmsApp::Backup::Run::waits_for($v)) {
            PmsApp::Backup::Log::progress($disk->{name}, $state);
            return 0;
        }
        $disk->post(undef, 'keep') if $v->{scratch} && !$plan->{is_copy};
        $entry->{is_whole} = 1;
    }
    return 1;
}

# complete writes the configuration, and starts the guest if that is wanted.
sub complete {
    my ($plan, $options) = @_;
    my ($file, $id) = @$plan{qw(file id)};
    die "its configuration has been changed meanwhile, and stays as it is\n" if $file->text ne RESERVED;
    $file->replace_rules($plan->{rules}) if $plan->{rules} ne $file->rules;
    $file->replace($plan->text);
    delete $plan->{lock};
    my $is_live = any { $_->{overlay} } @{ $plan->{disks} };
    PmsApp::Backup::Log::line(
        "Guest $id " . ($is_live ? 'can run. Its restore goes on even if you end this command.' : 'is restored.'));
    return 1 if !$options->{start} && !$options->{live} || $plan->is_template;
    if ($options->{all} && !PmsApp::GuestFile::is_on($plan->{settings}->{onboot}) && !$plan->had_ha) {
        PmsApp::Backup::Log::line("Guest $id stays off, because it does not start at boot.");
        return 1;
    }
    my $program = $file->{type} eq 'qemu' ? 'qm' : 'pct';
    die "it is not started. @{ $plan->{lacks} } To start it all the same: $program start $id\n" if @{ $plan->{lacks} };
    PmsApp::Deadline::run($program, 'start', $id);
    PmsApp::Backup::Log::line("Guest $id runs.");
    return 1;
}

1;
