#!/usr/bin/perl
# keys.pl prints what a restore does with each key of testdata/proxmox-keys.txt, and with each key that it trusts. A line
# has the type of the guest, the verdict as that file spells it, and the key.

use strict;
use warnings;

use List::Util qw(uniq);

use PmsApp::Backup::Trust;
use PmsApp::GuestFile;

no warnings qw(once); ## no critic (ProhibitNoWarnings)
my $harmless = \%PmsApp::Backup::Trust::HARMLESS;

sub verdict {
    my ($type, $pattern) = @_;
    my $key = $pattern =~ s/N\z/0/r;
    my @settings = PmsApp::GuestFile::settings("$key: x\n");
    my @drive = PmsApp::GuestFile::drive($key, 'x');

    return 'dropped' if !@settings;
    return 'disk' if @drive;
    return 'taken' if PmsApp::Backup::Trust::is_harmless($type, $key, 'x');
    return $harmless->{$type}->{$pattern} ? 'checked' : 'asked';
}

my @lines = map { [split] } split(/\n/, PmsApp::Device::content('testdata/proxmox-keys.txt'));
for my $type (qw(qemu lxc)) {
    my @listed = map { @$_[2 .. $#$_] } grep { @$_ && $_->[0] eq $type } @lines;
    print "$type ", verdict($type, $_), " $_\n" for uniq(@listed, keys %{ $harmless->{$type} });
}
