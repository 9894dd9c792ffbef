package PVE::Storage;

# A stand-in that tells the version of the interface for plugins.

use strict;
use warnings;

sub APIVER { return $ENV{PVE_APIVER} || 17 }
sub APIAGE { return 8 }

1;
