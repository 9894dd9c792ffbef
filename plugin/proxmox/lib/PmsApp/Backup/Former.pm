package PmsApp::Backup::Former;

# Moves the former disks of a replaced guest to the trash. A disk that would not be safe there stays an unused disk.

use strict;
use warnings;

use List::Util qw(any first);

use PmsApp::Backup::Journal;
use PmsApp::Backup::Log;
use PmsApp::Backup::Overlay;
use PmsApp::Class;
use PmsApp::Client;
use PmsApp::Deadline;
use PmsApp::Disk;
use PmsApp::GuestFile;
use PmsApp::Leftovers;

# The trash can be set to give way when a pool is almost full. So it is trusted only if this share of the space is free.
use constant FREE => 0.1;

# finish does `to_trash` for the guests of this host whose command has ended earlier, and tells whether all went well.
sub finish {
    my $ok = 1;
    for my $id (grep { PmsApp::Backup::Journal::load($_) } map { $_->{id} } PmsApp::GuestFile::own()) {
        my $lock = PmsApp::Backup::Journal::hold($id) or next;
        my $error = PmsApp::Deadline::attempt(sub {
            my $journal = PmsApp::Backup::Journal::load($id) or return;
            to_trash($journal);
            $journal->end if $journal->{is_last};
        }) or next;
        PmsApp::Backup::Log::line("Guest $id: $error");
        $ok = 0;
    }
    return $ok;
}

# to_trash does nothing until the guest uses its restored disks, because their restore could still fail.
sub to_trash {
    my ($journal) = @_;
    return if !@{ $journal->{former} // [] } || !$journal->is_committed;
    my $file = $journal->file;
    return PmsApp::Backup::Log::line("Guest $file->{id} keeps its former disks until the restore has ended.")
        if PmsApp::Backup::Overlay::used_by($file);
    while (my ($former, @rest) = @{ $journal->{former} }) {
        PmsApp::Deadline::within(PmsApp::Client::PATIENCE, sub {
            my $lock;
            while (!($lock = $file->try_lock)) {
                PmsApp::Deadline::pause(0.2) or die "another task works on it: repeat the command\n";
            }
            my $why = remove($file, $former);
            PmsApp::Backup::Log::line("Guest $file->{id} keeps its former disk $former->{volid}: $why") if $why;
        });
        $journal->save(former => \@rest);
    }
    return;
}

# remove deletes a disk, and then its line. It returns the reason if it leaves both.
sub remove {
    my ($file, $former) = @_;
    my $disk = PmsApp::Backup::Journal::disk($former) or return 'this host lacks its storage';
    return 'the guest has left this host' if !length($file->text);
    return "it is locked ($1)" if $file->text =~ /^lock: (.*)/m;
    if (my $v = $disk->find) {
        return if $v->{id} ne $former->{volume_id}; # Another disk has got its name.
        my $why = obstacle($file, $disk, $v);
        return $why if $why;
        PmsApp::Leftovers::before_deletion($disk);
        $disk->post(undef, 'keep') if $v->{scratch};
        my (undef, $refusal) = $disk->{client}->ask('DELETE', PmsApp::Disk::deletion_url($v));
        die $refusal->{text} if $refusal && $refusal->{passes};
        return "the trash does not take it. $refusal->{text}" if $refusal;
        PmsApp::Backup::Log::line("$disk->{name} is in the trash. To undo that: pmsapp volume restore $disk->{volume}");
    }
    $file->replace(PmsApp::GuestFile::without_unused($file->text, $former->{volid}));
    return;
}

# obstacle says why the volume $v of a disk must not go to the trash.
sub obstacle {
    my ($file, $disk, $v) = @_;
    my $names_it = sub { any { $disk->is_named($_->{volid}) } @_ };
    return 'it is attached again'
        if $names_it->(grep { $_->{key} !~ /\Aunused/ } PmsApp::GuestFile::volumes($file->text));
    my $user = first { $_ ne $file->{id} && $names_it->(PmsApp::GuestFile::volumes(text_of($_))) }
        sort keys %{ PmsApp::GuestFile::places() };
    return "guest $user has it, too" if $user;
    my %like = ('pmsapp-replicas' => scalar(@{ $v->{replicas} }), 'pmsapp-class' => $v->{class});
    my $space = PmsApp::Class::capacity($disk->{storeid}, { %{ $disk->{scfg} }, %like });
    return $space->{free} > FREE * $space->{size} ? ()
        : 'pmsApp is short of space, and its trash might not keep the disk. Remove it in Proxmox when you are sure.';
}

# text_of returns the configuration of a guest of any host.
sub text_of {
    my ($id) = @_;
    my $place = PmsApp::GuestFile::places()->{$id};
    return PmsApp::GuestFile->in_place($place, $id)->text;
}

1;
