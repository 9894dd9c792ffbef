package PVE::Storage;

use strict;
use warnings;

use JSON ();

use PVE::Tools;

sub config { return JSON->new->decode(eval { PVE::Tools::file_get_contents('/etc/pve/storage.cfg') } // '{"ids":{}}') }

1;
