package PmsApp::Backup::Command;

# The command line of pmsapp-guests.

use strict;
use warnings;

use Getopt::Long ();
use JSON ();
use List::Util qw(any sum0 uniq);

use PVE::Cluster;

use PmsApp::Backup::Former;
use PmsApp::Backup::Journal;
use PmsApp::Backup::Files;
use PmsApp::Backup::Log;
use PmsApp::Backup::Merge;
use PmsApp::Backup::Nbd;
use PmsApp::Backup::Point;
use PmsApp::Backup::Proof;
use PmsApp::Backup::Restore;
use PmsApp::Backup::Run;
use PmsApp::Deadline;

my $HELP = <<'END';
pmsapp-guests brings guests back from pmsApp's backups to this host. It never overwrites a disk.

  pmsapp-guests list [--runs]             Show the guests in a run, or the runs.
  pmsapp-guests restore NUMBER... | --all Restore guests. Repeat the command if it is interrupted.
      --as NUMBER     Give the guest this number.
      --replace       Take a stopped guest of this host back to the backup. Its former disks go to the trash.
      --allow-identity-mismatch
                      With --replace, also replace another guest that has got the number. It keeps its uid.
      --dry-run       Change nothing, and show what would be done.
      --start         Start the guests. With --all, only those that start at boot or had high availability,
                      and as far as this host has memory.
      --live          As --start, but virtual machines run from their backups while their disks are restored.
      --no-wait       With --live, end when the guests run.
      --trust         Take hook scripts, raw arguments, devices and privileged containers without a question.
                      Without this option and without a terminal they are left out.
      --keep-disks    Use disks that the storage still has as they are.
      --incomplete    Accept zeros where a backup is corrupt.
  pmsapp-guests finish [--incomplete]     Wait until no guest of this host runs from a backup.
  pmsapp-guests prove NUMBER... | --all   Start a copy without a network, wait for its guest agent, and remove it.
      --timeout SECONDS  Wait so long for the agent; 600 by default.
      --due           Take the guests whose monthly proof is due: pvesm set STORAGE --pmsapp-prove 1
  pmsapp-guests files NUMBER list [PATH...]  List directories inside a guest's backup, or its file systems.
  pmsapp-guests files NUMBER get PATH...  Copy files or directories out of it. A PATH is /etc/hosts or sdb1:/data.
      --to DIRECTORY  Copy them there; by default into the current directory.
      --snapshot NAME Read this snapshot, and no backup.
      --disk NAME     Read only this disk, such as scsi1 or vm-100-disk-1. The option can be repeated.
      --json          Print JSON.

list, restore, files and prove also take:
      --run NAME      The run; the newest one by default.
      --from NAME     The repository; the one with the newest run by default.
      --storage NAME  Ask only this storage. The option can be repeated.

At a standby site, --from standby takes the recovery points as runs, unless a repository has that name:
  pmsapp-guests prove 100 --from standby  Try a guest from the newest recovery point, or from that of --run.
  pmsapp-guests restore --all --start --from standby
                      After pmsapp standby promote, make the guests on the promoted disks. A guest that exists
                      stays, and is started if it has the other site's configuration and all its disks.

The exit code is 0 if all went well, 1 if something has failed, and 2 if the command line is wrong.
END

my @RUN = qw(run=s from=s storage=s@);

# Each command has its function, which tells whether all went well, and its options. Only systemd runs `serve`.
my %COMMANDS = (
    list => [\&list, @RUN, 'runs'],
    restore => [\&restore, @RUN, qw(all as=s replace dry-run start live no-wait trust keep-disks incomplete),
        'allow-identity-mismatch'],
    finish => [\&finish, 'incomplete'],
    prove => [\&prove, @RUN, qw(all due timeout=i)],
    files => [\&PmsApp::Backup::Files::run, @RUN, qw(snapshot=s disk=s@ to=s json)],
    serve => [\&serve],
);

# main returns the exit code.
sub main {
    my (@arguments) = @_;
    STDOUT->autoflush(1);
    if (!@arguments || $arguments[0] eq 'help' || any { /\A(?:-h|--help)\z/ } @arguments) {
        print $HELP;
        return @arguments ? 0 : 2;
    }
    my ($name, %options) = (shift @arguments);
    my ($function, @known) = @{ $COMMANDS{$name} // [] };
    my $parser = Getopt::Long::Parser->new(config => ['no_auto_abbrev']);
    my $mistake = !$function ? "there is no command '$name'"
        : !$parser->getoptionsfromarray(\@arguments, \%options, @known) ? 'an option is wrong'
        : mistake($name, \%options, @arguments);
    my $ok;
    my $error = $mistake ? "$mistake: see pmsapp-guests --help" : PmsApp::Deadline::attempt(sub {
        die "only root can use this command\n" if $> != 0;
        PVE::Cluster::cfs_update(1);
        $ok = $function->(\%options, uniq(@arguments));
    });
    warn 'pmsapp-guests: ' . PmsApp::Backup::Log::plain($error) . "\n" if $error;
    return $mistake ? 2 : $ok ? 0 : 1;
}

sub mistake {
    my ($name, $options, @numbers) = @_;
    return PmsApp::Backup::Files::mistake($options, @numbers) if $name eq 'files';
    return @numbers ? "$name takes no guests" : '' if $name ne 'restore' && $name ne 'prove';
    return "'$_' is not the number of a guest" for grep { !/\A[1-9][0-9]{2,8}\z/ } @numbers, $options->{as} // ();
    return 'name some guests, or --all' if 1 != grep { $_ } scalar(@numbers), @$options{qw(all due)};
    return '--as needs exactly one guest' if $options->{as} && @numbers != 1;
    return "--replace does not go with --$_" for grep { $options->{replace} && $options->{$_} } qw(all as keep-disks);
    return '--allow-identity-mismatch needs --replace' if $options->{'allow-identity-mismatch'} && !$options->{replace};
    return '--no-wait needs --live' if $options->{'no-wait'} && !$options->{live};
    return '--timeout cannot be negative' if ($options->{timeout} // 0) < 0;
    return '';
}

sub minute {
    my ($time) = @_;
    return $time =~ s/T(\d+:\d+):[\d.]+/ $1 /r =~ s/Z\z/UTC/r;
}

# chosen reads the run, names it, and returns the guests with these numbers, or all.
sub chosen {
    my ($options, @numbers) = @_;
    return guests_in(PmsApp::Backup::Run::load($options), $options, @numbers);
}

sub guests_in {
    my ($run, $options, @numbers) = @_;
    PmsApp::Backup::Log::line(PmsApp::Backup::Run::title($_) . ', of ' . minute($_->{run}->{time}))
        for @{ $run->{answers} };
    my $guests = $run->{guests};
    return map { $guests->{$_} // () } @numbers if $options->{due};
    die "the run has no guests of this host's storages. A storage needs a token with its old prefix, and runs of "
        . "earlier releases have only disks, which pmsapp backup restore brings back.\n"
        if !%$guests;
    return map { $guests->{$_} // die "the run has no guest $_: pmsapp-guests list --runs shows the other runs\n" }
        @numbers ? @numbers : sort { $a <=> $b } keys %$guests;
}

sub list {
    my ($options) = @_;
    if ($options->{runs}) {
        PmsApp::Backup::Log::line(minute($_->{time}) . "  $_->{name}")
            for map { @{ $_->{runs} } } @{ PmsApp::Backup::Run::load($options)->{answers} };
        return 1;
    }
    my ($columns, @guests) = ('%-9s %-5s %-24s %9s  %s', chosen($options));
    PmsApp::Backup::Log::line(sprintf($columns, qw(NUMBER TYPE NAME GiB), 'DISKS WITHOUT A BACKUP'));
    for my $guest (@guests) {
        my $size = sprintf('%.1f', sum0(map { $_->{size} } values %{ $guest->{sources} }) / (1 << 30));
        my @lacks = grep { !$guest->{sources}->{$_} } map { $_->{key} } @{ $guest->{disks} // [] };
        PmsApp::Backup::Log::line(sprintf($columns, @$guest{qw(id type)}, $guest->{name} // '', $size, "@lacks"));
    }
    return 1;
}

sub restore {
    my ($options, @numbers) = @_;
    my $command = JSON->new->canonical->encode([[sort @numbers], @$options{qw(as replace run from storage)}]);
    my $before = PmsApp::Backup::Journal::runs_of($command);
    PmsApp::Backup::Log::line('This command goes on with the run with which it began. --run chooses another one.')
        if $before && !defined($options->{run});
    my $run = PmsApp::Backup::Run::load({ %$options, runs_before => $before });
    PmsApp::Backup::Point::check_run($run, $options);
    my $ok = PmsApp::Backup::Restore::guests({ %$options, command => $command, runs => $run->{runs} },
        guests_in($run, $options, @numbers));
    PmsApp::Backup::Point::name_others($run) if $options->{all};
    PmsApp::Backup::Log::line('This was a dry run: nothing has changed.') if $options->{'dry-run'};
    return $ok;
}

sub finish {
    my ($options) = @_;
    my $ok = PmsApp::Backup::Merge::finish($options);
    return PmsApp::Backup::Former::finish() && $ok;
}

sub prove {
    my ($options, @numbers) = @_;
    my $lock = PmsApp::Backup::Proof::alone();
    return 1 if $options->{due} && !(@numbers = PmsApp::Backup::Proof::due());
    return PmsApp::Backup::Proof::guests({ timeout => 600, %$options }, chosen($options, @numbers));
}

sub serve {
    open(my $socket, '+<&=', 0) or die "the standard input is no socket: $!\n";
    PmsApp::Backup::Nbd::serve($socket);
    return close($socket);
}

1;
