package PVE::QemuServer;

use strict;
use warnings;

sub check_running { my ($vmid) = @_; return -e "/run/vm-$vmid" }

1;
