#!/usr/bin/perl -T
# host.pl makes calls of the storage plugin as Proxmox does. Perl's taint mode is on, as in Proxmox's daemon. With the
# argument pve, the calls go through the PVE::Storage of this host. Each line of its input is a JSON object:
#
#   method, args  the call
#   list          Proxmox wants a list of results
#   file, mode    the stream of an export or import
#   task          the call is made in a task, which TERM stops
#   alarm         an alarm ends the call after so many seconds, as that of a lock does
#   virtual       pauses take no real time, and count so many times, but not beyond the deadline
#   answers       lists of answers by method and path, which the first such requests get in place of the cluster's
#
# Each line of its output has the results or the error, the warnings and the other lines of the task's log, and how many
# seconds the call took.

use strict;
use warnings;

use JSON;
use List::Util qw(min);
use Time::HiRes ();

use PVE::Cluster;
use PVE::Storage;
use PVE::Storage::Custom::PmsAppPlugin;

use lib '.';
use Machine;

my $plugin = 'PVE::Storage::Custom::PmsAppPlugin';
if (@ARGV && $ARGV[0] eq 'pve') {
    require Through;
    $plugin = 'Through';
}

# The methods that Proxmox calls under the storage's lock, each with the place of the storage's name in its arguments.
my %LOCKED = (alloc_image => 0, free_image => 0, create_base => 0, clone_image => 1, rename_volume => 1);

$| = 1;
my $json = JSON->new->utf8->canonical->allow_nonref->allow_blessed;
my ($clock, $sleep) = (\&Time::HiRes::clock_gettime, \&Time::HiRes::sleep);
my $request = \&PmsApp::Client::request;

# checked returns what Proxmox has checked, and so is not tainted any more.
sub checked {
    my ($value) = @_;
    return { map { $_ => checked($value->{$_}) } keys %$value } if ref($value) eq 'HASH';
    return [map { checked($_) } @$value] if ref($value) eq 'ARRAY';
    return defined($value) ? ($value =~ /^(.*)$/s)[0] : undef;
}

sub make {
    my ($call) = @_;
    my ($method) = $call->{method} =~ /^(\w+)$/;
    my @args = @{ checked($call->{args}) // [] };
    no warnings 'once';
    if ($method eq 'cluster') { # what the stand-in of PVE::Cluster knows
        ($PVE::Cluster::guests, $PVE::Cluster::storages) = @args;
        return;
    }
    return [grep { /^[a-z]/ && $plugin->can($_) } keys %PVE::Storage::Custom::PmsAppPlugin::] if $method eq 'methods';
    if ($call->{file}) {
        my ($mode, $file) = "$call->{mode}$call->{file}" =~ /^([<>])(.*)$/;
        open(my $fh, $mode, $file) or die "$file: $!\n";
        splice(@args, 2, 0, $fh);
    }
    my $results = sub {
        local $SIG{ALRM} = $call->{alarm} ? sub { die "the alarm has rung\n" } : $SIG{ALRM} // 'DEFAULT';
        Time::HiRes::alarm(checked($call->{alarm})) if $call->{alarm};
        return [$call->{list} ? $plugin->$method(@args) : scalar($plugin->$method(@args))];
    };
    return @{ $results->() } if $plugin eq 'Through' || !exists($LOCKED{$method});
    return @{ $plugin->cluster_lock_storage($args[$LOCKED{$method}], 1, undef, $results) };
}

while (my $line = <STDIN>) {
    my $call = $json->decode($line);
    my ($log, $skipped, @warnings) = ('', 0);
    local $SIG{__WARN__} = sub { push @warnings, $_[0] };
    local $SIG{TERM} = $call->{task} ? sub { die "received interrupt\n" } : 'DEFAULT';
    open(my $to_log, '>', \$log) or die "$!\n";
    local *STDERR = $to_log;
    no warnings qw(once prototype redefine);
    local *PVE::RESTEnvironment::is_worker = sub { return $call->{task} ? 1 : 0 };
    local *Time::HiRes::clock_gettime = sub { return $clock->(@_) + $skipped };
    my $skip = sub { $skipped += min($_[0] * checked($call->{virtual}), PmsApp::Deadline::remaining()) };
    local *Time::HiRes::sleep = $call->{virtual} ? $skip : $sleep;
    local *PmsApp::Client::request = sub {
        my (undef, $method, $path) = @_;
        my $answer = shift(@{ $call->{answers}->{"$method $path"} // [] }) or return $request->(@_);
        return { %$answer, success => $answer->{status} == 200 };
    };
    my $began = PmsApp::Deadline::now();
    my @results = eval { make($call) };
    my $error = $@ || undef;
    alarm(0);
    my $seconds = PmsApp::Deadline::now() - $began;
    print $json->encode(
        { results => \@results, error => $error, warnings => \@warnings, log => $log, seconds => $seconds }), "\n";
}
