package PVE::Cluster;

use strict;
use warnings;

use PVE::Storage;

sub cfs_update { return }
sub check_cfs_quorum { return 1 }
sub cfs_read_file { return PVE::Storage::config() }
sub get_members { return { pve1 => { ip => '192.0.2.2' }, pve2 => { ip => '192.0.2.3' } } }

1;
