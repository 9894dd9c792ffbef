package PmsApp::Backup::Plan;

# What a guest from a backup becomes on this host. Making a plan changes nothing.

use strict;
use warnings;

use List::Util qw(any);

use PmsApp::Backup::Host;
use PmsApp::Backup::Trust;
use PmsApp::Client;
use PmsApp::Disk;
use PmsApp::GuestFile;

# The keys that a copy for a proof does without: they connect it, keep it from starting or from being removed, or take
# what the real guest has reserved.
my $NOT_FOR_COPIES = qr/\A(?:\#|description|name|tags|onboot|startup|protection|template|freeze|affinity|hugepages
    |keephugepages|(?:net|ipconfig|unused)\d+)\z/x;

# new plans a guest of PmsApp::Backup::Run under the number `id`. `takes` is asked about what reaches the host.
# `is_copy` makes a copy for a proof, `is_twin` a guest whose original still exists, and `replaces` one that takes
# the place of its original. Callers read these fields:
#
#   file   the PmsApp::GuestFile
#   disks  each with its `key`, `source`, `options`, and the PmsApp::Disk that it becomes
#   notes  sentences about what differs from the backup
#   lacks  sentences about what the guest needs to run as it did
sub new {
    my ($class, $guest, %how) = @_;
    my $file = PmsApp::GuestFile->new($guest->{type}, $how{id});
    my $self = bless({ %how, guest => $guest, file => $file, map { $_ => [] } qw(lines disks notes lacks) }, $class);
    my ($config, $rules) = map { $_ // '' } @$guest{qw(config firewall)};
    die "its configuration has characters that Proxmox never writes: try another run\n"
        if $config =~ /[^\t\n -~\x80-\xff]/ || !utf8::downgrade($config) || !utf8::downgrade($rules, 1);
    @$self{qw(settings rules)} = (PmsApp::GuestFile::by_key($config), $rules);
    die "a privileged container is restored only if you agree, or with --trust\n"
        if $guest->{type} eq 'lxc' && ($self->{settings}->{unprivileged} // '') ne '1'
        && !$how{takes}->('it is a privileged container');
    my %seen;
    for my $setting (PmsApp::GuestFile::settings($config)) {
        my ($key, $value) = @$setting;
        next if $how{is_copy} && $key =~ $NOT_FOR_COPIES;
        my $may_repeat = $key =~ /\A(?:\#|lxc\.)/;
        $self->add($key, $may_repeat ? $value : $self->{settings}->{$key}) if $may_repeat || !$seen{$key}++;
    }
    die "the run has no backup of its disks: pmsapp-guests list --runs shows the other runs\n" if !@{ $self->{disks} };
    $self->note("Guest $guest->{id} exists, so this one has its network cables unplugged, and does not start at boot.")
        if $how{is_twin};
    $self->note("It had high availability. To switch that on again: ha-manager add $how{id}")
        if PmsApp::GuestFile::had_ha($config) && !any { $how{$_} } qw(is_copy is_twin replaces);
    $self->note("The firewall of the datacenter lacks '$_', which the guest's rules name.")
        for $how{is_copy} ? () : PmsApp::Backup::Host::lacks_for_rules($rules);
    return $self;
}

sub note {
    my ($self, $text) = @_;
    push @{ $self->{notes} }, $text;
    return;
}

# outdated is `note` for a disk that is not as it was at the time of the run. If the guest of a recovery point needs
# that disk, it is not started: the other site may still have what the disk lacks.
sub outdated {
    my ($self, $is_needed, $text) = @_;
    push @{ $self->{ $is_needed && $self->{guest}->{is_point} ? 'lacks' : 'notes' } }, $text;
    return;
}

sub add {
    my ($self, $key, $value) = @_;
    my @drive = PmsApp::GuestFile::drive($key, $value);
    return $self->add_drive($key, @drive) if @drive;
    return if $key eq '#' ? index("#$value", PmsApp::GuestFile::COPY) == 0 : $key eq 'onboot' && $self->{is_twin};
    return $self->ask($key, $value)
        if $key ne '#' && !PmsApp::Backup::Trust::is_harmless($self->{guest}->{type}, $key, $value);
    # By a new generation id the guest's system learns that it has gone back in time.
    $value = join('-', unpack('A8 A4 A4 A4 A12', PmsApp::Client::new_key())) if $key eq 'vmgenid' && $value ne '0';
    $value = join(',', (grep { !/\Alink_down=/ } split(/,/, $value)), 'link_down=1')
        if $key =~ /\Anet/ && $self->{is_twin};
    return $self->take($key, $value);
}

sub take {
    my ($self, $key, $value) = @_;
    push @{ $self->{lines} }, $key eq '#' ? "#$value" : "$key: $value";
    push @{ $self->{lacks} }, map { "This host lacks $_ ($key)." } PmsApp::Backup::Host::lacks($key, $value);
    return;
}

sub ask {
    my ($self, $key, $value) = @_;
    return $self->take($key, $value) if $self->{takes}->("$key: $value");
    push @{ $self->{ $self->{is_copy} ? 'notes' : 'lacks' } }, "Left out, because it reaches the host: $key: $value";
    return;
}

sub add_drive {
    my ($self, $key, $volid, $options) = @_;
    delete @$options{ 'import-from', grep { !/\A[a-z][\w-]*\z/a } keys %$options };
    my ($source, $is_cd) = ($self->{guest}->{sources}->{$key}, ($options->{media} // '') eq 'cdrom');
    delete $options->{format} if $source || $is_cd;
    return $self->add_disk($key, $source, $options) if $source;
    my $value = drive_value($volid, $options);
    return $self->ask($key, $value) if $volid =~ m{\A(?:/|cdrom\z)};
    if ($volid =~ m{[:/]vm-\d+-cloudinit(?:\.\w+)?\z}) { # Proxmox makes this disk anew when the guest starts.
        my ($storeid) = sort map { $_->{storeid} } values %{ $self->{guest}->{sources} } or return;
        return $self->take($key, "$storeid:vm-$self->{id}-cloudinit,media=cdrom");
    }
    my $is_its = $is_cd ? $volid =~ m{\A[^:]+:iso/[^/]+\z}
        : !$self->{is_copy} && $volid =~ m{[:/](?:vm|base|subvol|basevol)-$self->{id}-[^/:]+\z};
    if ($is_its && PmsApp::Backup::Host::has_volume($volid)) {
        $self->outdated(PmsApp::GuestFile::needs_backup($key, $options),
            "$key has no backup, and uses $volid as it is now.")
            if !$is_cd;
        return $self->take($key, $value);
    }
    if ($is_cd) {
        $self->note("This host lacks $volid, so the drive $key is empty.") if $volid ne 'none';
        return $self->take($key, 'none,media=cdrom');
    }
    my $is_needed = PmsApp::GuestFile::needs_backup($key, $options);
    push @{ $self->{ $is_needed ? 'lacks' : 'notes' } }, "Left out, because the run has no backup of it: $key: $volid";
    return;
}

# add_disk plans a disk that has a backup. A linked clone comes back as a full disk, so its name loses the template.
sub add_disk {
    my ($self, $key, $source, $options) = @_;
    my $name = $source->{name};
    if ($self->{id} ne $self->{guest}->{id}) {
        my $of = $source->{owner} eq $self->{guest}->{id} ? '' : "-of-$source->{owner}";
        $name =~ s/-\d+-/-$self->{id}$of-/;
        $name =~ s/\Abase-/vm-/ if $self->{is_copy};
    } elsif ($source->{owner} ne $self->{id} && !$self->{takes}->("$key is $name, a disk of another guest")) {
        push @{ $self->{lacks} }, "Left out, because it belongs to another guest: $key: $name";
        return;
    }
    my $disk = PmsApp::Disk->new(@$source{qw(storeid scfg)}, $name);
    die "its configuration has the disk $name twice\n"
        if $key !~ /\Aunused/ && $self->has($disk);
    return if $self->has($disk);
    push @{ $self->{disks} }, { key => $key, source => $source, options => $options, disk => $disk };
    $self->outdated(scalar($key !~ /\Aunused/), "$key: $source->{note}.") if $source->{note};
    my ($content, $needs) = ($disk->{scfg}->{content}, $self->{guest}->{type} eq 'lxc' ? 'rootdir' : 'images');
    push @{ $self->{lacks} }, "$key needs this: pvesm set $disk->{storeid} --content images,rootdir"
        if $content && !$content->{$needs};
    return;
}

sub has {
    my ($self, $disk) = @_;
    return any { $_->{disk}->{storeid} eq $disk->{storeid} && $_->{disk}->{name} eq $disk->{name} } @{ $self->{disks} };
}

sub drive_value {
    my ($volid, $options) = @_;
    return join(',', $volid, map { "$_=$options->{$_}" } sort keys %$options);
}

sub is_template {
    my ($self) = @_;
    return !$self->{is_copy} && PmsApp::GuestFile::is_on($self->{settings}->{template});
}

# may_run_from_backup tells whether one of the disks can have an overlay. Only QEMU can use one, and only one QEMU.
sub may_run_from_backup {
    my ($self, $entry) = @_;
    my $options = $entry->{options};
    return 0 if $self->{guest}->{type} ne 'qemu' || $entry->{key} !~ /\A(?:ide|sata|scsi|virtio)/;
    return 0 if ($options->{media} // '') eq 'cdrom' || $self->is_template;
    return 1 if $self->{is_copy};
    return $entry->{disk}->{vmid} eq $self->{id}
        && !any { PmsApp::GuestFile::is_on($options->{$_}) } qw(ro shared snapshot);
}

# text returns the configuration. Each of the disks has got the `volname` by which the guest uses it.
sub text {
    my ($self) = @_;
    my @disks =
        map { "$_->{key}: " . drive_value("$_->{disk}->{storeid}:$_->{volname}", $_->{options}) } @{ $self->{disks} };
    my %has = map { /\A([^:]+)/ => 1 } @{ $self->{lines} }, @disks;
    my $present = sub { join(';', grep { $has{$_} } split(/;/, $_[0])) };
    my @lines = map { s/\A(boot: order=)([^,]*)/$1 . $present->("$2")/er } @{ $self->{lines} };
    return join('', map { "$_\n" } (grep { $_ ne 'boot: order=' } @lines), @disks);
}

1;
