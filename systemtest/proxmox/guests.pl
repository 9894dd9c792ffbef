#!/usr/bin/perl
# guests.pl is pmsapp-guests on a simulated host. $STORAGES has the storages as JSON. The process is killed before the
# step that $KILL_BEFORE names: a command of QEMU's monitor, or one of the functions below.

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
for my $name (qw(Backup::Qmp::call Backup::Overlay::set_merged Backup::Overlay::discard GuestFile::replace)) {
    my $glob = Symbol::qualify_to_ref("PmsApp::$name");
    my $function = *$glob{CODE};
    *$glob = sub {
        kill('KILL', $$) if ($name =~ /call$/ ? $_[1] : $name =~ s/.*:://r) eq ($ENV{KILL_BEFORE} // '');
        goto &$function;
    };
}
exit(PmsApp::Backup::Command::main(@ARGV));
