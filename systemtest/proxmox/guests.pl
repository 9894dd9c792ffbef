#!/usr/bin/perl
# guests.pl is pmsapp-guests on a simulated host. $STORAGES has the storages as JSON. The process is killed before the
# step that $KILL_BEFORE names: a command of QEMU's monitor, or one of the functions below. The name of
# a signal other than KILL may follow. With the step "new" it is killed before the first change that the host's file
# "steps" does not list, and adds that. If $PART is K/N, only each Nth new change kills, beginning with number K. The
# files "memory" and "free" have the host's free MiB and the cluster's free share of its space. The file
# "behind" names a volume of which the cluster is to say that it is older than the run.

use strict;
use warnings;

use JSON ();
use Symbol ();

use PVE::Cluster;

use HaManager;
use Machine;
use PmsApp::Backup::Command;

no warnings qw(once redefine); ## no critic (ProhibitNoWarnings)
$PVE::Cluster::storages = JSON::decode_json($ENV{STORAGES});
*PmsApp::Backup::Host::free_memory = sub { return PmsApp::Device::content("$ENV{PVE_ROOT}/memory") || 4096 };
my $capacity = \&PmsApp::Class::capacity;
*PmsApp::Class::capacity = sub {
    my $space = $capacity->(@_);
    return { %$space, free => $space->{size} * (PmsApp::Device::content("$ENV{PVE_ROOT}/free") || 0.5) };
};
my $source = \&PmsApp::Backup::Run::source;
*PmsApp::Backup::Run::source = sub {
    my ($run, undef, $volume) = @_;
    $run->{notes}->{$volume} = 'it is older' if $volume eq PmsApp::Device::content("$ENV{PVE_ROOT}/behind");
    goto &$source;
};

# before has $hook called with the arguments of a function, before each call of that.
sub before {
    my ($name, $hook) = @_;
    my $glob = Symbol::qualify_to_ref($name);
    my $function = *$glob{CODE};
    *$glob = sub { $hook->(@_); goto &$function };
    return;
}

# change kills the process before a new change. The places of its callers tell it from others with the same words.
sub change {
    my ($words) = @_;
    my $line = join(' ', $words =~ s/9{6}\d{3}/COPY/gr, map { (caller($_))[2] // () } 2 .. 40) . "\n";
    my @seen = grep { length } split(/\n/, PmsApp::Device::content("$ENV{PVE_ROOT}/steps"));
    return if grep { "$_\n" eq $line } @seen;
    open(my $steps, '>>', "$ENV{PVE_ROOT}/steps") or die "$!\n";
    print {$steps} $line and close($steps) or die "$!\n";
    my ($part, $parts) = split(m{/}, $ENV{PART} // '0/1');
    kill('KILL', $$) if @seen % $parts == $part;
    return;
}

# High availability acts only while the command waits.
my %agent = (
    start => sub { return !-e "$ENV{PVE_ROOT}/broken" && system('touch', "$ENV{PVE_ROOT}/runs-$_[0]") == 0 },
    stop => sub { return unlink("$ENV{PVE_ROOT}/runs-$_[0]") },
);
before('PmsApp::Deadline::pause', sub { HaManager::work(%agent) }) if -e "$ENV{PVE_ROOT}/etc/pve/ha/manager_status";

my ($step, $signal) = split(/ /, $ENV{KILL_BEFORE} // '');
for my $name (qw(Backup::Qmp::call Backup::Run::waits_for GuestFile::replace Deadline::pause),
    map { "Backup::Overlay::$_" } qw(seal set_merged discard)) {
    before("PmsApp::$name",
        sub { kill($signal // 'KILL', $$) if ($name =~ /call$/ ? $_[1] : $name =~ s/.*:://r) eq ($step // '') });
}
if (($step // '') eq 'new') {
    my %names; # Each repetition makes volumes with new ids, so the steps have their names.
    before('PmsApp::Disk::deletion_url', sub { $names{ $_[0]->{id} } = $_[0]->{name} });
    before('PmsApp::Client::ask',
        sub { change("$_[1] $_[2]" =~ s{([0-9a-f]{32})}{$names{$1} // $1}er) if $_[1] ne 'GET' });
    before('PmsApp::Deadline::collect',
        sub { change("@{ $_[0] }[0, 1]") if "@{ $_[0] }" =~ /\Aqm st(?:art|op)|writethrough/ });
    before('PVE::Tools::file_set_contents', sub { change("write $_[0]") });
    before('PmsApp::GuestFile::create', sub { change("create $_[0]->{path}") });
    before('PmsApp::Backup::Journal::end', sub { change('end') });
}
exit(PmsApp::Backup::Command::main(@ARGV));
