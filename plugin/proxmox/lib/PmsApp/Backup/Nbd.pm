package PmsApp::Backup::Nbd;

# Lets one QEMU read what lies below an overlay, by the protocol NBD. The name of the export is that of the overlay. If
# this process ends, QEMU connects again and repeats its reads.

use strict;
use warnings;

use IO::Poll qw(POLLHUP POLLIN);
use List::Util qw(min);
use MIME::Base64 ();

use PmsApp::Access;
use PmsApp::Backup::Overlay;
use PmsApp::Backup::Run;
use PmsApp::Deadline;
use PmsApp::Disk;
use PmsApp::DiskFile;

use constant {
    FIXED_NEWSTYLE => 1,
    OPTION_EXPORT_NAME => 1,
    OPTION_REPLY => pack('N N', 0x3e889, 0x045565a9),
    UNSUPPORTED => 0x80000001,
    READ_ONLY => 3,
    REQUEST => 0x25609513,
    REPLY => 0x67446698,
    READ => 0,
    EIO => 5,
    LONGEST_READ => 32 << 20,
};

# A backup is fetched in parts of this size, which is that of its smallest pieces. The last KEPT of them stay in memory.
use constant { PART => 256 << 10, KEPT => 128 };

# serve returns when QEMU has left.
sub serve {
    my ($socket) = @_;
    my ($storeid, $name) = split(/:/, greet($socket) // return, 2);
    my $scfg = PmsApp::Backup::Run::storages()->{$storeid} // die "this host has no storage '$storeid'\n";
    my $overlay = PmsApp::Disk->new($storeid, $scfg, $name);
    my $source = PmsApp::Backup::Overlay::source($overlay->get) // die "'$name' has no backup below it\n";
    my $disk = PmsApp::Backup::Overlay::below($overlay);
    my $self = bless({ socket => $socket, source => $source, disk => $disk, parts => {}, order => [] }, __PACKAGE__);
    my $v = $self->whole_volume;
    if (!$v) {
        $disk->{client}->keep_connection;
        return $self->answer(sub { $self->from_backup(@_) });
    }
    PmsApp::Access->new($storeid, $scfg)->admit($v);
    return PmsApp::DiskFile::with($disk, 0, sub {
        my ($file) = @_;
        $self->answer(sub { sysseek($file, $_[0], 0) ? scalar(take($file, $_[1])) : undef });
    });
}

# whole_volume returns the volume of the restored disk if it can take the place of the backup.
sub whole_volume {
    my ($self) = @_;
    my $v = $self->{disk}->find;
    return $v && !$v->{restoring} && PmsApp::Backup::Run::is_from($v, $self->{source}) ? $v : undef;
}

# greet returns the name of the export. It declines all other options, which QEMU does without.
sub greet {
    my ($socket) = @_;
    give($socket, 'NBDMAGICIHAVEOPT' . pack('n', FIXED_NEWSTYLE));
    take($socket, 4) // return;
    while (defined(my $head = take($socket, 16))) {
        my ($magic, $option, $length) = unpack('a8 N N', $head);
        die "the client does not speak NBD\n" if $magic ne 'IHAVEOPT' || $length > 8192;
        my $data = take($socket, $length) // return;
        return $data if $option == OPTION_EXPORT_NAME;
        give($socket, OPTION_REPLY . pack('N N N', $option, UNSUPPORTED, 0));
    }
    return;
}

# answer ends the greeting, and answers reads until another request comes. $read returns the bytes, or undef.
sub answer {
    my ($self, $read) = @_;
    my ($socket, $size) = ($self->{socket}, $self->{source}->{size});
    give($socket, pack('Q> n x124', $size, READ_ONLY));
    while (defined(my $request = take($socket, 28))) {
        my ($magic, $command, $cookie, $offset, $length) = unpack('N x2 n a8 Q> N', $request);
        last if $magic != REQUEST || $command != READ;
        my $data = $length <= LONGEST_READ && $offset + $length <= $size ? $read->($offset, $length) : undef;
        give($socket, pack('N N a8', REPLY, defined($data) ? 0 : EIO, $cookie) . ($data // ''));
    }
    return;
}

sub from_backup {
    my ($self, $offset, $length) = @_;
    my ($parts, $order, $data) = (@$self{qw(parts order)}, '');
    while (length($data) < $length) {
        my $at = $offset + length($data);
        my $begin = $at - $at % PART;
        if (!exists($parts->{$begin})) {
            my $part = $self->fetch($begin) // return;
            delete $parts->{ shift @$order } if push(@$order, $begin) > KEPT;
            $parts->{$begin} = $part;
        }
        $data .= substr($parts->{$begin}, $at - $begin, $length - length($data));
    }
    return $data;
}

# fetch returns a part, or undef if it is lost for good. After all other errors it tries again while QEMU is there.
sub fetch {
    my ($self, $offset) = @_;
    my ($disk, $source) = @$self{qw(disk source)};
    my $length = min(PART, $source->{size} - $offset);
    my $query = PmsApp::Backup::Run::query(%$source{qw(repository backup)}, prefix => $disk->{prefix},
        offset => $offset, length => $length);
    my ($attempt, $losses, $poll) = (10, 0, IO::Poll->new);
    $poll->mask($self->{socket} => POLLIN | POLLHUP);
    while (!$poll->poll(0) || !$poll->handles(POLLHUP)) {
        my ($part, $refusal) = $disk->{client}->ask('GET', "/v1/guest-backups/part?$query", undef,
            patience => $attempt, attempt => $attempt);
        my $data = $part && MIME::Base64::decode_base64($part->{data});
        return $data if $part && length($data) == $length;
        warn "$disk->{name}, offset $offset: " . ($refusal // die "the answer has a wrong length\n")->{text};
        die "the next connection reads the restored disk\n" if $self->whole_volume;
        my $seems_lost = $refusal->{reason} eq 'damaged-piece' || $refusal->{reason} eq 'no-such-backup';
        return if $seems_lost && ++$losses > 1; # For the second attempt the cluster has opened the repository anew.
        $attempt = min(2 * $attempt, 120);
        PmsApp::Deadline::pause(2);
    }
    return;
}

# take reads so many bytes, and returns undef if there are fewer.
sub take {
    my ($handle, $length) = @_;
    my $data = '';
    sysread($handle, $data, $length - length($data), length($data)) or return while length($data) < $length;
    return $data;
}

sub give {
    my ($socket, $data) = @_;
    my $sent = 0;
    $sent += syswrite($socket, $data, length($data), $sent) // die "QEMU has left: $!\n" while $sent < length($data);
    return;
}

1;
