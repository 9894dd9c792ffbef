package PmsApp::Access;

# Who may use the disks of a storage. Proxmox gives QEMU no CHAP secret, and anybody can claim an iSCSI name, so the
# addresses of the hosts decide. Each host keeps its own entry in one address group of pmsApp, and each disk refers to
# that group. docs/adr/source-addresses.md has the reasons.

use strict;
use warnings;

use JSON ();
use List::Util qw(any first uniq);

use PVE::Cluster;
use PVE::INotify;
use PVE::Tools;

use PmsApp::Client;
use PmsApp::Deadline;
use PmsApp::Device;
use PmsApp::Disk;
use PmsApp::Source;
use PmsApp::Token;

# The iSCSI name by which QEMU's tools log in, unless Proxmox has built them.
use constant QEMU_INITIATOR => 'iqn.2008-11.org.linux-kvm';

# How many addresses a host has in the group at most.
use constant MOST_ADDRESSES => 4;

# How many seconds the start of a guest waits at most for what it can do without.
use constant BRIEFLY => 10;

# How many seconds `status` may spend on the group.
use constant REFRESH => 3;

# new makes no call.
sub new {
    my ($class, $storeid, $scfg) = @_;
    return bless({
        client => PmsApp::Disk::client_of($storeid, $scfg),
        group => (PmsApp::Token::of($storeid))[1] . 'hosts',
        initiator => PmsApp::Device::initiator(),
        node => PVE::INotify::nodename(),
        scfg => $scfg,
        portal => PmsApp::Disk::common_portal($scfg),
    }, $class);
}

# The group

sub group_url {
    my ($self, @more) = @_;
    return join('/', '/v1/address-groups', map { PmsApp::Client::segment($_) } $self->{group}, @more);
}

# member returns the entry with a name, or undef.
sub member {
    my ($self, $name) = @_;
    return first { $_->{name} eq $name } @{ $self->{members} };
}

# refresh_quietly is for `status`, which each host calls every ten seconds. It has some time of its own, so that a slow
# cluster does not starve it. What it does not finish is done by the next call, and is not worth a warning.
sub refresh_quietly {
    my ($storeid, $scfg) = @_;
    PmsApp::Deadline::cleanup(REFRESH, sub {
        my $error = PmsApp::Deadline::attempt(sub { __PACKAGE__->new($storeid, $scfg)->refresh() });
        warn "storage '$storeid' cannot update the addresses of its hosts: $error"
            if $error && PmsApp::Deadline::remaining() > 0.1;
    });
    return;
}

# refresh keeps the group right: it has this host's present address, and no node that has left the Proxmox cluster. It
# changes nothing in pmsApp if that is so already.
sub refresh {
    my ($self) = @_;
    $self->read_group();
    my $address = PmsApp::Source::seen($self->{portal});
    if (defined($address)) {
        $self->enter($address);
        $self->trim($address);
    }
    $self->drop_former_nodes();
    return;
}

# read_group reads the members of our group.
sub read_group {
    my ($self) = @_;
    $self->{members} = $self->{client}->call('GET', $self->group_url())->{members};
    return;
}

sub own_addresses {
    my ($self) = @_;
    return @{ ($self->member($self->{node}) // {})->{addresses} // [] };
}

sub set_own_addresses {
    my ($self, $addresses) = @_;
    my $body = { addresses => $addresses, initiator => $self->{initiator} };
    $self->{members} =
        $self->{client}->call('POST', $self->group_url('members', $self->{node}), $body)->{members};
    return;
}

# enter adds an address to this host's entry. It takes none away: that has to wait until all disks are served, and the
# guests of this host must not wait for it.
sub enter {
    my ($self, $address) = @_;
    my @known = $self->own_addresses();
    my $initiator = ($self->member($self->{node}) // {})->{initiator} // '';
    return if $initiator eq $self->{initiator} && any { $_ eq $address } @known;
    $self->set_own_addresses([uniq(@known, $address)]);
    return;
}

# trim takes the addresses from this host's entry that it does not have any more. Guests may still be connected from the
# others. It also removes the entry that earlier releases of pmsApp have stored under its initiator name.
sub trim {
    my ($self, $address) = @_;
    my @known = $self->own_addresses();
    my @kept = uniq($address, grep { PmsApp::Source::is_own($_) } @known);
    splice(@kept, MOST_ADDRESSES) if @kept > MOST_ADDRESSES;
    $self->set_own_addresses(\@kept) if @kept < @known;
    my $former = $self->member($self->{initiator});
    return if !$former;
    $self->remove($former->{name}) if any { $_ eq $address } @{ $former->{addresses} };
    return;
}

sub remove {
    my ($self, $name) = @_;
    $self->{client}->call('DELETE', $self->group_url('members', $name), undef, missing => 1);
    return;
}

# What this process knows of Proxmox nodes: that a node has been in the cluster, and from which groups it was removed.
my (%was_node, %dropped);

# drop_former_nodes removes the entries of nodes that have left the Proxmox cluster. A node that is off stays, and so do
# the entries that people or another Proxmox cluster have made. A node that has left and still has the token enters
# itself again, so a process removes each name only once.
sub drop_former_nodes {
    my ($self) = @_;
    my $nodes = PVE::Cluster::get_members() // {};
    return if !$nodes->{ $self->{node} }; # This host is in no cluster, or does not know the others at present.
    $was_node{$_} = 1 for keys %$nodes;
    for my $name (map { $_->{name} =~ /^([\w-]+)$/a } grep { $_->{initiator} } @{ $self->{members} }) {
        next if $nodes->{$name} || $dropped{"$self->{group}/$name"} || !$was_node{$name} && !has_left_files($name);
        $self->remove($name);
        $dropped{"$self->{group}/$name"} = 1;
    }
    return;
}

# has_left_files tells whether Proxmox has the certificate of a node, which stays when the node leaves.
sub has_left_files {
    my ($name) = @_;
    return !PmsApp::Deadline::attempt(sub { PVE::Tools::file_get_contents("/etc/pve/nodes/$name/pve-ssl.pem") });
}

# join_group makes sure that this host is in the group.
sub join_group {
    my ($self) = @_;
    $self->read_group();
    my $address = PmsApp::Source::seen($self->{portal});
    # The portal does not answer while a leader is elected. The next refresh corrects a wrong guess.
    $address //= PmsApp::Source::routed($self->{portal}) if !$self->own_addresses();
    $self->enter($address) if defined($address);
    die "this host has no route to the portal $self->{portal}\n" if !$self->own_addresses();
    return;
}

# The other nodes

# missing_nodes returns the Proxmox nodes that are online, may use the storage, and are not in the group.
sub missing_nodes {
    my ($self) = @_;
    my $nodes = PVE::Cluster::get_members() // {};
    my $users = $self->{scfg}->{nodes} // $nodes;
    return grep { $users->{$_} && $nodes->{$_}->{online} && !$self->member($_) } sort keys %$nodes;
}

# Disks

# first_export returns the export of a new disk, for this host. The others add their names when they activate it.
sub first_export {
    my ($self) = @_;
    $self->join_group();
    return { initiators => [$self->{initiator}, QEMU_INITIATOR], addresses => ["\@$self->{group}"] };
}

# admit lets this host use a disk, and closes the disk to all other machines if it is still open. $v is what the cluster
# says of its volume.
sub admit {
    my ($self, $v, $is_template) = @_;
    my $lun = $v->{lun};
    if ($lun && is_named($lun, $self->{initiator})) {
        # The guest will probably start, even if the cluster takes no calls.
        if (my $error = briefly(sub { $self->join_group() })) {
            warn "${error}Volume '$v->{name}' is used all the same.\n";
            return;
        }
    } else {
        $self->join_group();
    }
    if (!$lun) {
        my %new = %{ $self->first_export() };
        $lun = $self->change({ volume => $v->{name} }, add_initiators => delete($new{initiators}), %new);
    } elsif (!is_named($lun, $self->{initiator})) {
        $lun = $self->change($lun, add_initiators => [$self->{initiator}]);
    }
    $lun = $self->close_disk($lun);
    if ($is_template && !$lun->{read_only}) {
        $self->change_unless_in_use($lun, 'stays writable', read_only => JSON::true);
    }
    return;
}

# briefly calls code that a guest can start without, and returns its error.
sub briefly {
    my ($code) = @_;
    return PmsApp::Deadline::attempt(sub { PmsApp::Deadline::within(BRIEFLY, $code) });
}

sub is_named {
    my ($lun, $initiator) = @_;
    return !@{ $lun->{initiators} } || any { $_ eq $initiator } @{ $lun->{initiators} };
}

# change changes an export, and returns it. What %change does not name stays, also names that other hosts add meanwhile.
sub change {
    my ($self, $lun, %change) = @_;
    return $self->{client}->call('POST', '/v1/luns', {
        (map { $_ => $lun->{$_} } grep { defined($lun->{$_}) } qw(volume paths chap_user)),
        change => JSON::true,
        $change{initiators} ? () : (add_initiators => [$self->{initiator}]),
        %change,
    });
}

# change_unless_in_use makes a change that no connected host suffers from. Otherwise it warns that the disk $stays as it
# is: the next activation tries again.
sub change_unless_in_use {
    my ($self, $lun, $stays, %change) = @_;
    my $error = briefly(sub { $lun = $self->change($lun, %change, unless_in_use => JSON::true) });
    warn "volume '$lun->{volume}' $stays for now. $error" if $error;
    return $lun;
}

# close_disk lets only the group use a disk, unless that could shut out a guest on another host. It returns the export.
sub close_disk {
    my ($self, $lun) = @_;
    my ($group, @allowed) = ("\@$self->{group}", @{ $lun->{addresses} // [] });
    return $lun if any { $_ eq $group } @allowed;
    return $self->change($lun, addresses => [@allowed, $group]) if @allowed; # people have named addresses

    # A host whose name the export has, but which is not in the group, may run the guest. That it has no session proves
    # nothing: it may be about to connect again after a failover.
    my %known = map { $_ => 1 } QEMU_INITIATOR, map { $_->{initiator} // () } @{ $self->{members} };
    my @names = @{ $lun->{initiators} };
    my $has_others = !@names || any { !$known{$_} } @names;
    if ($has_others && (my @missing = $self->missing_nodes())) {
        warn "volume '$lun->{volume}' stays open to every machine until these nodes have reported their addresses: "
            . join(', ', @missing) . "\n";
        return $lun;
    }
    return $self->change_unless_in_use($lun, 'stays open to every machine', addresses => [$group]);
}

# Snapshots

# export_snapshot lets the hosts that may use a disk read its snapshot, from the same addresses.
sub export_snapshot {
    my ($disk, $snap) = @_;
    $disk->post({}, 'snapshots', $snap, 'export');
    return;
}

1;
