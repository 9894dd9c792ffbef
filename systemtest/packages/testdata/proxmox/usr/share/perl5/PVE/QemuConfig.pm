package PVE::QemuConfig;

use strict;
use warnings;

sub load_config {
    my ($class, $vmid) = @_;
    return { onboot => 1, tags => $vmid == 900 ? 'base;pmsapp-appliance' : 'pmsapp' };
}

1;
