package PVE::SSHInfo;

use strict;
use warnings;

use PVE::Cluster;

sub get_ssh_info {
    my ($node) = @_;
    return { name => $node, ip => PVE::Cluster::get_members()->{$node}->{ip} };
}

# As in Proxmox, the keys of the hosts are not among root's known hosts.
sub ssh_info_to_command {
    my ($info) = @_;
    return [
        qw(ssh -e none -o BatchMode=yes -o), "HostKeyAlias=$info->{name}",
        qw(-o UserKnownHostsFile=/etc/pve/known_hosts), "root\@$info->{ip}",
    ];
}

1;
