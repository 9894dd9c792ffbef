package PVE::HA::Env::PVE2;

use strict;
use warnings;

# Loading this module is all that is done with it.

1;
