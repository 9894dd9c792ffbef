package PVE::SSHInfo;

# A stand-in whose command is the ssh of this directory. That finds a host by its name, and not by its address.

use strict;
use warnings;

sub get_ssh_info {
    my ($node) = @_;
    return { name => $node };
}

sub ssh_info_to_command {
    my ($info, @options) = @_;
    return ['ssh', @options, "root\@$info->{name}"];
}

1;
