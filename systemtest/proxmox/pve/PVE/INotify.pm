package PVE::INotify;

# A stand-in that tells the name of the host.

use strict;
use warnings;

use PVE::Tools;

sub nodename {
    my ($name) = (eval { PVE::Tools::file_get_contents('/etc/hostname') } // 'pve1') =~ /^([\w-]+)/;
    return $name;
}

1;
