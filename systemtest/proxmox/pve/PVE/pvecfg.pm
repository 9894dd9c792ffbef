package PVE::pvecfg;

# A stand-in that tells the version of Proxmox. The host's file etc/pve-version can have another one.

use strict;
use warnings;

use PVE::Tools;

sub version {
    return eval { PVE::Tools::file_get_contents('/etc/pve-version') } // '9.2.33';
}

1;
