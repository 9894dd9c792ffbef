package PmsApp::Sparse;

# Copies bytes between a disk and a stream. A stream has every byte, but the disk neither reads nor writes its holes.

use strict;
use warnings;

use Fcntl qw(F_GETFL O_APPEND SEEK_CUR SEEK_SET);
use List::Util qw(min);

# Linux has this kind of seek, and Fcntl has no name for it.
use constant SEEK_DATA => 3;

# How many bytes are read at once, and the smallest run of zeros that stays a hole.
use constant { CHUNK => 1 << 20, BLOCK => 4096 };

my $ZEROS = "\0" x CHUNK;

# copy copies $size bytes from the position of $from to that of $to. If $to is a file, it must have only zeros from
# there on, or end there.
sub copy {
    my ($from, $to, $size) = @_;
    my $holes_in = -f $from;
    my $holes_out = -f $to && !(fcntl($to, F_GETFL, 0) & O_APPEND);
    while ($size > 0) {
        my $hole = $holes_in ? skip_hole($from, $size) : 0;
        $holes_out ? skip($to, $hole) : put_zeros($to, $hole);
        my $bytes = take($from, min(CHUNK, $size - $hole));
        $holes_out ? put_data($to, $bytes) : put($to, $bytes);
        $size -= $hole + length($bytes);
    }
    return if !$holes_out;
    my $end = skip($to, 0);
    truncate($to, $end) or die "writing: $!\n" if -s $to < $end;
    return;
}

# skip_hole moves on to the next data of a file, by at most $most bytes, and returns how far. It moves by whole
# blocks, so that writes stay aligned although a stream's file begins with a header.
sub skip_hole {
    my ($file, $most) = @_;
    my $at = skip($file, 0);
    my $data = sysseek($file, $at, SEEK_DATA) // ($!{ENXIO} ? -s $file : $at); # ENXIO: only a hole follows
    my $hole = min($most, BLOCK * int(($data - $at) / BLOCK));
    sysseek($file, $at + $hole, SEEK_SET) or die "seeking: $!\n";
    return $hole;
}

# skip moves on by some bytes, and returns the new position.
sub skip {
    my ($file, $bytes) = @_;
    my ($at) = (sysseek($file, $bytes, SEEK_CUR) or die "seeking: $!\n") =~ /^(\d+)/;
    return $at;
}

# take reads exactly $length bytes.
sub take {
    my ($from, $length) = @_;
    my $bytes = '';
    while (length($bytes) < $length) {
        my $n = sysread($from, $bytes, $length - length($bytes), length($bytes));
        next if !defined($n) && $!{EINTR};
        die "reading: $!\n" if !defined($n);
        die "the data ends before the end of the disk\n" if !$n;
    }
    return $bytes;
}

# put_data writes the runs of blocks that are not all zeros, and skips the others.
sub put_data {
    my ($to, $bytes) = @_;
    return skip($to, CHUNK) if $bytes eq $ZEROS;
    my $zeros = substr($ZEROS, 0, BLOCK);
    my $kinds = join('', map { $_ eq $zeros ? '0' : 'd' } unpack('(a' . BLOCK . ')*', $bytes));
    my $at = 0;
    for my $run ($kinds =~ /(0+|d+)/g) {
        my $length = length($run) * BLOCK;
        $run =~ /^0/ ? skip($to, $length) : put($to, substr($bytes, $at, $length));
        $at += $length;
    }
    return;
}

sub put_zeros {
    my ($to, $length) = @_;
    while ($length > 0) {
        put($to, $length >= CHUNK ? $ZEROS : substr($ZEROS, 0, $length));
        $length -= CHUNK;
    }
    return;
}

sub put {
    my ($to, $bytes) = @_;
    my $done = 0;
    while ($done < length($bytes)) {
        my $n = syswrite($to, $bytes, length($bytes) - $done, $done);
        die "writing: $!\n" if !defined($n) && !$!{EINTR};
        $done += $n // 0;
    }
    return;
}

1;
