package PmsApp::DiskFile;

# A disk as a file of this host, which QEMU's storage daemon makes of it by FUSE.

use strict;
use warnings;

use Fcntl qw(O_RDONLY O_WRONLY);
use IO::Handle;
use JSON ();
use POSIX ();

use PVE::Tools qw(file_set_contents);

use PmsApp::Client;
use PmsApp::Deadline;

# with calls $code with a handle of the file, for reading or for writing. What $code has written is durable when `with`
# returns. $code runs in a child, because no signal ends a read or write of such a file while the cluster is away.
sub with {
    my ($disk, $writes, $code) = @_;
    my $at = "/run/pmsapp-export-$$";
    my @children;
    PmsApp::Deadline::ensure(sub {
        unlink("$at.pid");
        file_set_contents($at, '', oct(600));
        push @children, start(sub { serve($disk, $writes, $at) });
        await_file($children[0], "$at.pid");
        push @children, start(sub {
            sysopen(my $file, $at, $writes ? O_WRONLY : O_RDONLY) or die "opening the disk: $!\n";
            $code->($file);
            $file->sync or die "writing: $!\n" if $writes;
            close($file) or die "closing the disk: $!\n";
        });
        my $error = finish($children[1]);
        die "disk '$disk->{volname}': $error" if $error;
    }, 10, sub { remove($at, @children) });
    return;
}

# serve becomes the storage daemon.
sub serve {
    my ($disk, $writes, $at) = @_;
    my %options = (%{ $disk->blockdev }, 'node-name' => 'disk', 'read-only' => $writes ? JSON::false : JSON::true);
    exec('qemu-storage-daemon', '--pidfile', "$at.pid", '--blockdev', JSON->new->canonical->encode(\%options),
        '--export', "type=fuse,id=file,node-name=disk,mountpoint=$at,writable=" . ($writes ? 'on' : 'off'))
        or die "qemu-storage-daemon: $!\n";
}

# await_file waits until the daemon has made the file, after which it writes its number into another one.
sub await_file {
    my ($daemon, $pidfile) = @_;
    my $until = PmsApp::Deadline::now() + PmsApp::Client::PATIENCE;
    while (!-s $pidfile) {
        die "qemu-storage-daemon cannot open the disk\n" if ended($daemon) || PmsApp::Deadline::now() > $until;
        PmsApp::Deadline::pause(0.02);
    }
    return;
}

# remove ends the children and the file. A daemon that waits for the cluster does not obey, and is killed.
sub remove {
    my ($at, @children) = @_;
    my $running = sub { return map { $_->{pid} } grep { !ended($_) } @children };
    kill('TERM', $running->());
    PmsApp::Deadline::within(3, sub { 1 while $running->() && PmsApp::Deadline::pause(0.02) });
    kill('KILL', $running->());
    1 while $running->() && PmsApp::Deadline::pause(0.02);
    PmsApp::Deadline::run('umount', '--lazy', $at) if !unlink($at) && $!{EBUSY};
    unlink($at, "$at.pid");
    return;
}

# start runs $code in a child, which sends its error through a pipe. The child must never return into Proxmox's code, so
# it gets no signal before it has dropped Proxmox's handlers, which die.
sub start {
    my ($code) = @_;
    pipe(my $errors, my $to_parent) or die "pipe: $!\n";
    my ($all, $before) = (POSIX::SigSet->new, POSIX::SigSet->new);
    $all->fillset;
    POSIX::sigprocmask(POSIX::SIG_BLOCK(), $all, $before);
    my $pid = fork();
    if ($pid // 1) {
        POSIX::sigprocmask(POSIX::SIG_SETMASK(), $before);
        return { pid => $pid // die("fork: $!\n"), errors => $errors };
    }
    my @handled = grep { !/^__/ && ref($SIG{$_}) } keys %SIG;
    local @SIG{@handled} = ('DEFAULT') x @handled;
    POSIX::sigprocmask(POSIX::SIG_SETMASK(), $before);
    my $done = eval { $code->(); 1 };
    syswrite($to_parent, $done ? "done\n" : $@);
    return POSIX::_exit($done ? 0 : 1);
}

# finish waits for the end of a child's work, and returns its error, or '' if it has succeeded.
sub finish {
    my ($child) = @_;
    my $said = readline($child->{errors}) // "the copy was killed\n";
    return $said eq "done\n" ? '' : $said;
}

sub ended {
    my ($child) = @_;
    return $child->{ended} ||= waitpid($child->{pid}, POSIX::WNOHANG()) != 0;
}

1;
