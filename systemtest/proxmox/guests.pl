#!/usr/bin/perl
# guests.pl is pmsapp-guests on a simulated host. $STORAGES has the storages as JSON. The process is killed before the
# step that $KILL_BEFORE names: a command of QEMU's monitor, or one of the functions below. The name of
# a signal other than KILL may follow.

use strict;
use warnings;

use JSON ();
use Symbol ();

use PVE::Cluster;

use Machine;
use PmsApp::Backup::Command;

no warnings qw(once redefine); ## no critic (ProhibitNoWarnings)
$PVE::Cluster::storages = JSON::decode_json($ENV{STORAGES});
*PmsApp::Backup::Host::free_memory = sub { return 4096 };
my ($step, $signal) = split(/ /, $ENV{KILL_BEFORE} // '');
for my $name (qw(Backup::Qmp::call Backup::Run::waits_for GuestFile::replace),
    map { "Backup::Overlay::$_" } qw(seal set_merged discard)) {
    my $glob = Symbol::qualify_to_ref("PmsApp::$name");
    my $function = *$glob{CODE};
    *$glob = sub {
        kill($signal // 'KILL', $$) if ($name =~ /call$/ ? $_[1] : $name =~ s/.*:://r) eq ($step // '');
        goto &$function;
    };
}
exit(PmsApp::Backup::Command::main(@ARGV));
