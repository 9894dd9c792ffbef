package PmsApp::Backup::Pause;

# Pauses a guest for the switch of a disk. A file for each overlay records that the guest waits for its switch, so that
# the next merge resumes the guest if this one is killed. A guest that the admin has paused stays paused.

use strict;
use warnings;

use POSIX qw(SIG_BLOCK SIG_SETMASK SIGHUP SIGINT SIGQUIT SIGTERM SIGTSTP);

use PmsApp::Backup::Overlay;
use PmsApp::Backup::Qmp;
use PmsApp::Deadline;
use PmsApp::GuestFile;

sub file {
    my ($storeid, $name) = @_;
    return "/run/pmsapp-proxmox/paused-$storeid:$name";
}

# switches returns for how many of its overlays a guest waits.
sub switches {
    my ($id) = @_;
    my @overlays = PmsApp::Backup::Overlay::used_by(PmsApp::GuestFile->new('qemu', $id));
    return scalar(grep { -e PmsApp::GuestFile::at(file(@$_)) } @overlays);
}

# begin pauses the guest of an overlay. QEMU then flushes its disks.
sub begin {
    my ($overlay, $qmp) = @_;
    my $runs = $qmp->call('query-status')->{running};
    PmsApp::GuestFile::hold(file(@$overlay{qw(storeid name)})) if $runs || switches($overlay->{vmid});
    $qmp->call('stop') if $runs;
    return;
}

# end resumes the guest, unless it also waits for the switch of another disk.
sub end {
    my ($overlay) = @_;
    my $path = PmsApp::GuestFile::at(file(@$overlay{qw(storeid name)}));
    return if !-e $path;
    PmsApp::Backup::Qmp::ask($overlay->{vmid}, 'cont') if switches($overlay->{vmid}) <= 1;
    unlink($path);
    return;
}

# undisturbed calls $code, and delays Ctrl-C and similar signals until it returns. They would leave the guest paused.
sub undisturbed {
    my ($code) = @_;
    my $before = POSIX::SigSet->new;
    POSIX::sigprocmask(SIG_BLOCK, POSIX::SigSet->new(SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGTSTP), $before);
    my $error = PmsApp::Deadline::attempt($code);
    POSIX::sigprocmask(SIG_SETMASK, $before);
    die $error if $error;
    return;
}

1;
