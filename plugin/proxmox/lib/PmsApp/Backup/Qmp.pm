package PmsApp::Backup::Qmp;

# A connection to the monitor of a guest's QEMU. QEMU serves one at a time, so Proxmox waits while this one is open.

use strict;
use warnings;

use IO::Socket::UNIX;
use JSON ();

use PmsApp::Deadline;
use PmsApp::GuestFile;

# A command that waits for the guest's disks has to outlast a failover.
use constant PATIENCE => 300;

# with calls $code with a connection, and closes it. It returns false, and calls nothing, if no QEMU runs for the guest.
sub with {
    my ($id, $code) = @_;
    my $socket = IO::Socket::UNIX->new(Peer => PmsApp::GuestFile::at("/var/run/qemu-server/$id.qmp"));
    return 0 if !$socket && ($!{ENOENT} || $!{ECONNREFUSED});
    my $self = bless({ socket => $socket // die("the monitor of guest $id: $!\n") }, __PACKAGE__);
    my $error = PmsApp::Deadline::attempt(sub { $self->call('qmp_capabilities'); $code->($self) });
    close($socket);
    die $error if $error;
    return 1;
}

# ask is `call` with a connection of its own. It returns undef if no QEMU runs for the guest.
sub ask {
    my ($id, @command) = @_;
    my $result;
    with($id, sub { $result = $_[0]->call(@command) });
    return $result;
}

my $calls = 0;

# call returns the result of a command. It skips events, and answers that an earlier client has not waited for.
sub call {
    my ($self, $command, %arguments) = @_;
    my ($id, $answer) = ("pmsapp-$$-" . ++$calls, {});
    local $SIG{PIPE} = 'IGNORE';
    my $error = PmsApp::Deadline::bounded(PATIENCE, sub {
        $self->{socket}->print(JSON::encode_json({ execute => $command, arguments => \%arguments, id => $id }) . "\n");
        $answer = JSON::decode_json(readline($self->{socket}) // die "it has ended\n")
            while ($answer->{id} // '') ne $id;
    });
    die "QEMU, $command: " . ($error || "$answer->{error}->{desc}\n") if $error || $answer->{error};
    return $answer->{return};
}

1;
