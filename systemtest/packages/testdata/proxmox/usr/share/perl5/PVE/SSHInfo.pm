package PVE::SSHInfo;

# The plugin loads this module, but calls it only if there are other hosts.

use strict;
use warnings;

1;
