package PmsApp::Source;

# The address from which this host reaches a portal.

use strict;
use warnings;

use IO::Socket::IP;

use PmsApp::Deadline;

# How many seconds a portal may take to answer.
use constant PATIENCE => 4;

# pmsApp refuses a login to this target, and names the address of the initiator in the refusal (its docs/REST.md).
use constant TARGET => 'iqn.2026-11.app.pmsapp:source:address';

# seen returns the address from which a portal (host:port) sees this host come, or undef if it does not answer. That
# is none of the host's own addresses if a router on the way translates them.
sub seen {
    my ($portal) = @_;
    my $address;
    PmsApp::Deadline::bounded(PATIENCE, sub { $address = ask($portal) });
    return $address;
}

sub ask {
    my ($portal) = @_;
    local $SIG{PIPE} = 'IGNORE';
    my $socket = IO::Socket::IP->new(PeerHost => $portal) or return;
    my $keys = join('', map { "$_\0" } 'InitiatorName=' . TARGET, 'TargetName=' . TARGET, 'AuthMethod=None');
    # An immediate login request that asks to go from the security stage to the next one (RFC 7143, 11.12).
    syswrite($socket, pack('C C x2 N C x39 a* x!4', 0x43, 0x81, length($keys), 0x80, $keys)) or return;
    my $answer = '';
    while (length($answer) < 1024) {
        sysread($socket, $answer, 1024, length($answer)) or return;
        return $1 if $answer =~ /^.{48}.*?X-app\.pmsapp\.Source=([0-9a-f.:]+)\0/s;
    }
    return;
}

# routed returns the own address from which this host sends to a place (host:port), or nothing. It sends nothing.
sub routed {
    my ($place) = @_;
    my $socket = IO::Socket::IP->new(PeerHost => $place, Proto => 'udp') or return;
    my ($address) = $socket->sockhost() =~ /^([0-9a-f.:]+)/;
    return $address;
}

# is_own tells whether this host has an address. Those of the loopback network do not count: every host has them all.
sub is_own {
    my ($address) = @_;
    return $address =~ /^(?!127\.)([0-9a-f.:]+)$/ && defined(IO::Socket::IP->new(LocalHost => $1, Proto => 'udp'));
}

1;
