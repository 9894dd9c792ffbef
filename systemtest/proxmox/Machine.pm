package Machine;

# Gives a simulated host devices, mounts and programs of its own, below $ENV{PVE_ROOT}. The scripts iscsiadm, umount and
# ssh of this directory are its programs.

use strict;
use warnings;

use PmsApp::Device;

my ($root) = $ENV{PVE_ROOT} =~ /^(.*)$/;
$PmsApp::Device::root = $root;
$ENV{PATH} = "$root/bin:/usr/sbin:/usr/bin:/sbin:/bin"; ## no critic (RequireLocalizedPunctuationVars)

# The devices are files, which no kernel holds. So one counts as held while the host or a container has mounted it.
my $held = \&PmsApp::Device::held;
no warnings 'redefine'; ## no critic (ProhibitNoWarnings)
*PmsApp::Device::held = sub {
    my ($name) = @_;
    my $mounts = join('', map { PmsApp::Device::content("$root/proc/$_/mounts") } qw(self container));
    return $held->($name) || $mounts =~ m{^\Q$root/dev/$name\E }m;
};

1;
