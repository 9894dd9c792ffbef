package PVE::HA::Config;

use strict;
use warnings;

sub vm_is_ha_managed { my ($vmid) = @_; return $vmid == 200 }

1;
