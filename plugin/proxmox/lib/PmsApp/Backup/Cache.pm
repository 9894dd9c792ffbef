package PmsApp::Backup::Cache;

# The cache mode of a disk that has an overlay. QEMU keeps the tables of qcow2 in memory until a flush, so with a write
# cache it would acknowledge writes that die with the host. A label of the overlay keeps the disk's own mode meanwhile.

use strict;
use warnings;

use List::Util qw(any);

use PmsApp::GuestFile;

use constant { MODE => 'directsync', LABEL => 'own-cache' };

# options_in returns the options of each line that attaches an overlay. A pending change comes after the present line.
sub options_in {
    my ($text, $overlay) = @_;
    my @options;
    rewritten($text, $overlay, sub { push @options, $_[0]; return $_[0]->{cache} });
    return @options;
}

# rewritten returns a text in which each line with an overlay has the mode that $mode_for returns for its options.
sub rewritten {
    my ($text, $overlay, $mode_for) = @_;
    my $change = sub {
        my ($line, $key, $value) = @_;
        my ($volume, $options) = PmsApp::GuestFile::drive($key, $value);
        return $line if $volume ne "$overlay->{storeid}:$overlay->{name}";
        my $mode = $mode_for->($options);
        return $line if ($mode // '') eq ($options->{cache} // '');
        my ($first, @rest) = grep { !/\Acache=/ } split(/,/, $value);
        return "$key: " . join(',', $first, defined($mode) ? "cache=$mode" : (), @rest);
    };
    return $text =~ s/^(((?:ide|sata|scsi|virtio)\d+):[ \t]*(.*\S))/$change->("$1", "$2", "$3")/mger;
}

sub writes_through {
    my ($options) = @_;
    return scalar(($options->{cache} // '') =~ /\A(?:directsync|writethrough)\z/);
}

# is_safe tells whether a guest's file gives an overlay no write cache, also after its pending changes.
sub is_safe {
    my ($file, $overlay) = @_;
    return !any { !writes_through($_) } options_in($file->text, $overlay);
}

# remember records the disk's own mode, which is undef for Proxmox' default.
sub remember {
    my ($overlay, $mode) = @_;
    my $label = ($mode // '') =~ /\A[a-z]{1,16}\z/ ? $mode : 'default';
    $overlay->post({ labels => { %{ $overlay->get->{labels} }, LABEL() => $label } }, 'labels');
    return;
}

# enforce takes a mode with a write cache out of a guest's file, and keeps it for the restored disk. The caller holds
# the guest's lock.
sub enforce {
    my ($file, $overlay) = @_;
    my @cached = grep { !writes_through($_) } options_in($file->text, $overlay) or return;
    remember($overlay, $cached[-1]->{cache});
    $file->replace(rewritten($file->text, $overlay, sub { writes_through($_[0]) ? $_[0]->{cache} : MODE }));
    return;
}

# give_back writes the disk's own mode into a guest's file, after the commit, and with $is_pending only as a pending
# change. $v is the volume of the overlay. Any holder of the storage's token can write its label, so only Proxmox' modes
# are taken from it.
sub give_back {
    my ($file, $overlay, $v, $is_pending) = @_;
    my $label = $v->{labels}->{ +LABEL } // return;
    my ($own) = $label =~ /\A(none|writeback|writethrough|directsync|unsafe)\z/;
    my ($stays, $changes) = $is_pending ? with_pending($file->text, $overlay) : ('', $file->text);
    my $mode_for = sub { ($_[0]->{cache} // '') eq MODE ? $own : $_[0]->{cache} };
    my $text = $stays . rewritten($changes, $overlay, $mode_for);
    $file->replace($text) if $text ne $file->text;
    return;
}

# with_pending returns the present part of a text, and its sections. These get the overlay's line as a pending change,
# unless its drive has one.
sub with_pending {
    my ($text, $overlay) = @_;
    my ($present, $sections) = $text =~ /\A(.*?)(^\[.*|)\z/ms;
    my ($line, $key) = $present =~ /^((\w+):.*\Q$overlay->{storeid}:$overlay->{name}\E.*)/m;
    my ($pending) = $sections =~ /^\[PENDING\]\n((?:(?!\[).*\n)*)/mi;
    return ($present, $sections) if !$line || ($pending // '') =~ /^(?:$key:|delete:.*\b$key\b)/m;
    return ($present, defined($pending) ? $sections =~ s/^\[PENDING\]\n\K/$line\n/mir : "[PENDING]\n$line\n$sections");
}

1;
