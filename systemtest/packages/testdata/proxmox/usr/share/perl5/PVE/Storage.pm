package PVE::Storage;

use strict;
use warnings;

sub config {
    return {
        ids => {
            local => { type => 'dir' },
            off => { type => 'pmsapp', server => '192.0.2.10', port => 1, disable => 1 },
            pms => { type => 'pmsapp', server => '192.0.2.10' },
        },
    };
}

sub storage_check_enabled { my ($cfg, $storeid) = @_; return !$cfg->{ids}->{$storeid}->{disable} }

1;
