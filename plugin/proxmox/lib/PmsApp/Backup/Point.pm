package PmsApp::Backup::Point;

# What differs if the run of a restore is a recovery point of a standby site: a promotion has made the disks already,
# and after a failback the guests exist, too. plugin/proxmox/guests/DESIGN.md has the argument.

use strict;
use warnings;

use List::Util qw(any uniq);

use PmsApp::Backup::Host;
use PmsApp::Backup::Identity;
use PmsApp::Backup::Log;
use PmsApp::Backup::Plan;
use PmsApp::Backup::Run;
use PmsApp::Disk;
use PmsApp::GuestFile;

# The keys that say nothing about how a guest runs, or that each restore changes.
my $NOT_COMPARED = qr/\A(?:\#|description|vmgenid|unused\d+)\z/;

# check_run dies if a restore with these options cannot use the recovery points among the answers of a run.
sub check_run {
    my ($run, $options) = @_;
    for my $point (grep { $_->{recovery_point} } @{ $run->{answers} }) {
        die "this site is not promoted: run pmsapp standby promote on a node, and wait until it has ended. "
            . "To try a guest without that: pmsapp-guests prove NUMBER --from standby\n"
            if !$point->{promoted};
        die "--replace does not go with a recovery point, because the promotion has replaced the disks already\n"
            if $options->{replace};
    }
    return;
}

# name_others names the guests of this host that use a storage of the recovery point, and are not in that point.
sub name_others {
    my ($run) = @_;
    my %is_paired = map { $_->{storeid} => 1 } map { values %{ $_->{sources} } }
        grep { $_->{is_point} } values %{ $run->{guests} };
    return if !%is_paired;
    for my $file (grep { !$run->{guests}->{ $_->{id} } && !$_->is_copy } PmsApp::GuestFile::own()) {
        PmsApp::Backup::Log::line("Guest $file->{id} is not in the recovery point, and stays as it is.")
            if any { $is_paired{ $_->{volid} =~ s/:.*//r } } PmsApp::GuestFile::volumes($file->text);
    }
    return;
}

# find_disks gives each source of a guest its `promoted` volume. It drops those that have none, so that a restore makes
# no disk.
sub find_disks {
    my ($guest) = @_;
    for my $key (sort keys %{ $guest->{sources} }) {
        my $source = $guest->{sources}->{$key};
        my $disk = PmsApp::Disk->new(@$source{qw(storeid scfg name)});
        $source->{promoted} = $disk->find or delete $guest->{sources}->{$key};
        $disk->check_active($source->{promoted});
    }
    return;
}

# compare says that a guest of this host stays. It prints and returns the reasons why that guest must not be started.
sub compare {
    my ($file, $guest, $options) = @_;
    my @differences = differences($file, $guest);
    my @lacks = (@differences, map { lacks($guest, $options, @$_) } PmsApp::GuestFile::settings($file->text));
    PmsApp::Backup::Log::line("Guest $file->{id} exists, and stays as it is.");
    PmsApp::Backup::Log::line("  $_") for @lacks;
    PmsApp::Backup::Log::line("  To take the other site's configuration, move $file->{path} out of /etc/pve, and "
        . 'repeat the command. Do not destroy the guest: that deletes its disks.')
        if @differences;
    return @lacks;
}

sub differences {
    my ($file, $guest) = @_;
    my ($here, $there) = (comparable($file->text, {}), comparable($guest->{config}, $guest->{sources}));
    my @keys = grep { ($here->{$_} // '') ne ($there->{$_} // '') } uniq(sort(keys(%$here), keys(%$there)));
    my @differences = map {
        sprintf('Its configuration differs in %s: %s here, and %s there.', $_, $here->{$_} // 'nothing',
            $there->{$_} // 'nothing')
    } @keys;
    push @differences, 'Its firewall rules differ.' if $file->rules ne ($guest->{firewall} // '');
    return @differences;
}

# comparable returns the settings of a configuration by their keys, without what a move between the sites changes.
sub comparable {
    my ($text, $sources) = @_;
    my %values;
    for my $setting (grep { $_->[0] !~ $NOT_COMPARED } PmsApp::GuestFile::settings($text)) {
        my ($key, $value) = @$setting;
        if ($key eq 'meta') {
            $value = PmsApp::Backup::Identity::comparable($value);
            next if !length($value);
        } elsif (my ($volid, $options) = PmsApp::GuestFile::drive($key, $value)) {
            delete @$options{qw(format size)};
            # The other site may have another name for the storage, and lack the template or the image of a CD.
            $volid = is_cd($options) ? 'any'
                : $sources->{$key} ? "$sources->{$key}->{storeid}:$sources->{$key}->{name}"
                : $volid =~ s{:base-[^/]+/}{:}r;
            $value = PmsApp::Backup::Plan::drive_value($volid, $options);
        }
        $values{$key} = join('; ', $values{$key} // (), $value);
    }
    return \%values;
}

sub is_cd {
    my ($options) = @_;
    return ($options->{media} // '') eq 'cdrom';
}

# lacks returns what keeps a guest that exists from using one of its settings as the other site did.
sub lacks {
    my ($guest, $options, $key, $value) = @_;
    my @lacks = map { "This host lacks $_ ($key)." } PmsApp::Backup::Host::lacks($key, $value);
    my ($volid, $drive) = PmsApp::GuestFile::drive($key, $value);
    return @lacks if !$drive || is_cd($drive) || $key =~ /\Aunused/;
    my $source = $guest->{sources}->{$key};
    if (!$source) {
        push @lacks, "The recovery point lacks its disk $key: $volid" if PmsApp::GuestFile::needs_backup($key, $drive);
    } elsif (!PmsApp::Backup::Run::is_from($source->{promoted}, $source)) {
        push @lacks, "$key: $volid is not from this recovery point." if !$options->{'keep-disks'};
    } elsif ($source->{note}) {
        push @lacks, "$key: $source->{note}.";
    }
    return @lacks;
}

1;
