package PmsApp::Home;

# The home address of the pmsApp node beside this host. Guests that use it are served by that node.
#
# `refresh` keeps the choice in a file, and all else only reads that file. So guests start while no node leads. A wrong
# choice costs only speed, because every home address leads to every disk.

use strict;
use warnings;

use File::Path ();
use List::Util qw(any first);

use PVE::INotify;

use PmsApp::Deadline;
use PmsApp::Device;
use PmsApp::GuestFile;
use PmsApp::Source;

# `refresh` takes at most PATIENCE seconds. It looks at this host every AGAIN seconds even if no address has changed.
use constant { PATIENCE => 1, AGAIN => 600 };

# For each file: its `choice`, the `addresses` from which that was made, and `until` when that is good enough.
my %looked;

sub directory { return "$PmsApp::Device::root/var/lib/pmsapp-proxmox" }

# file returns the name of the file for the cluster of a client.
sub file {
    my ($client) = @_;
    my ($cluster) = $client->{ca} =~ /^([0-9a-f]{0,32})/;
    return directory() . "/home-$cluster";
}

# chosen returns the portal and the name of the node beside this host. It returns nothing if there is none, or if the
# storage names a portal.
sub chosen {
    my ($client, $scfg) = @_;
    return if $scfg->{portal};
    return PmsApp::Device::content(file($client)) =~ /^([\d.]+:\d+) ([\w.-]+)\n\z/a;
}

# forget makes guests use the virtual address, until `refresh` finds that the home address works.
sub forget {
    my ($client) = @_;
    unlink(file($client));
    return;
}

# refresh is for `status`. $common is the portal at the virtual address. What it cannot do in its time, the next call
# does.
sub refresh {
    my ($client, $scfg, $common) = @_;
    return if $scfg->{portal};
    PmsApp::Deadline::attempt(sub { PmsApp::Deadline::within(PATIENCE, sub { choose($client, $scfg, $common) }) });
    return;
}

sub choose {
    my ($client, $scfg, $common) = @_;
    my $answer = $client->call('GET', '/v1/home-addresses', undef, patience => 0);
    my @homes = grep { defined($_->{node}) } @{ $answer->{addresses} // [] };
    my ($now, $now_node) = chosen($client, $scfg);
    my $kept = first { $_->{portal} eq ($now // '') && $_->{node} eq $now_node } @homes;
    return if $kept && !$kept->{hardware_addresses}; # Its node is away, and the leader has the address.

    my $addresses = join("\n", map { ($_->{portal}, $_->{node}, @{ $_->{hardware_addresses} // [] }) } @homes);
    my $before = $looked{ file($client) };
    my $is_same = $before && $before->{addresses} eq $addresses && $before->{choice} eq ($now // '');
    return if $is_same && PmsApp::Deadline::now() < $before->{until};
    my %here = map { $_ => 1 } @homes ? hardware() : ();
    my $home = first { my $cards = $_->{hardware_addresses} // []; any { $here{ lc($_) } } @$cards } @homes;
    if (!$home) {
        forget($client);
    } elsif (!$kept || $kept != $home) {
        forget($client);
        keep($client, $home, $common) or return;
    }
    $looked{ file($client) }
        = { choice => $home ? $home->{portal} : '', addresses => $addresses, until => PmsApp::Deadline::now() + AGAIN };
    return;
}

# keep writes a choice to the file, and tells whether it has. The address has to answer, and to see this host come from
# the same address as the virtual one does. Otherwise the disks would not let this host in there.
sub keep {
    my ($client, $home, $common) = @_;
    my ($portal, $node) = "$home->{portal} $home->{node}" =~ /^([\d.]+:\d+) ([\w.-]+)\z/a or return 0;
    my $source = PmsApp::Source::seen($portal) // return 0;
    return 0 if $source ne (PmsApp::Source::seen($common) // '');
    File::Path::make_path(directory(), { mode => oct(755) });
    my $new = file($client) . ".$$";
    open(my $fh, '>', $new) or return 0;
    my $written = print({$fh} "$portal $node\n");
    return 1 if close($fh) && $written && chmod(oct(644), $new) && rename($new, file($client));
    unlink($new);
    return 0;
}

# hardware returns the addresses of the network cards of this host and of its guests, in lower case.
sub hardware {
    my ($root, $node) = ($PmsApp::Device::root, PVE::INotify::nodename());
    my @cards = map { PmsApp::Device::content($_) } glob("$root/sys/class/net/*/address");
    for my $file (glob("$root/etc/pve/nodes/$node/{qemu-server,lxc}/*.conf")) {
        my $text = PmsApp::GuestFile::content(substr($file, length($root)));
        my ($present) = split(/^\[/m, $text); # The sections of snapshots follow.
        push @cards, ($present // '') =~ /^net\d+:(.*)$/mg;
    }
    return map { lc } map { /\b((?:[0-9a-f]{2}:){5}[0-9a-f]{2})\b/ig } @cards;
}

# preference returns the keys that give a new volume a replica beside this host.
sub preference {
    my ($client, $scfg) = @_;
    my (undef, $node) = chosen($client, $scfg);
    return defined($node) ? (preferred_node => $node) : ();
}

1;
