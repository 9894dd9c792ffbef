package PVE::RESTEnvironment;

# A stand-in that knows no tasks. host.pl replaces its function while it makes a call in a task.

use strict;
use warnings;

sub is_worker { return 0 }

1;
