package PmsApp::Disk;

# A disk of a storage: its names in Proxmox and in pmsApp, its address, and the calls about its volume.

use strict;
use warnings;

use PVE::INotify;

use PmsApp::Client;
use PmsApp::Device;
use PmsApp::Home;
use PmsApp::Token;

# The beginning of the names of all targets of pmsApp.
use constant TARGET_PREFIX => 'iqn.2026-11.app.pmsapp:';

# The snapshot of a template's disk that linked clones begin as. Proxmox's own storage types use the same name.
use constant BASE => '__base__';

# The end of the name of an overlay, which keeps the writes of a guest that runs from a backup.
use constant OVERLAY => '.writes.qcow2';

sub is_overlay {
    my ($name) = @_;
    return scalar($name =~ /\Q${\OVERLAY}\E$/i);
}

sub format_of {
    my ($name) = @_;
    return is_overlay($name) ? 'qcow2' : 'raw';
}

# parse knows vm-100-disk-0, base-100-disk-0, vm-100-cloudinit, vm-100-state-SNAPSHOT, and for a linked clone
# base-100-disk-0/vm-101-disk-0. It returns the list that Proxmox expects of parse_volname.
sub parse {
    my ($volname) = @_;
    my ($template, $template_vmid, $name, $kind, $vmid) =
        $volname =~ m{^(?:(base-(\d+)-[\w.-]+)/)?((vm|base)-(\d+)-[\w.-]+)$}a
        or die "unable to parse pmsapp volume name '$volname': disks have names such as vm-100-disk-0, with letters, "
        . "digits, and - _ . after the guest's number\n";
    return ('images', $name, $vmid, $template, $template_vmid, $kind eq 'base' ? 1 : undef, format_of($name));
}

# is_enabled_here tells whether this host may use a storage.
sub is_enabled_here {
    my ($scfg) = @_;
    return !$scfg->{disable} && (!$scfg->{nodes} || $scfg->{nodes}->{ PVE::INotify::nodename() });
}

# client_of returns a client for the cluster of a storage.
sub client_of {
    my ($storeid, $scfg) = @_;
    my ($token) = PmsApp::Token::of($storeid);
    return PmsApp::Client->new(server => $scfg->{server}, port => $scfg->{port}, token => $token);
}

# new makes no call, and the disk need not exist. Callers read these fields: `name` is the disk's name without that of
# its `template`, `volume` is its name in pmsApp, and `vmid` is the number of its guest.
sub new {
    my ($class, $storeid, $scfg, $volname) = @_;
    my %disk = (storeid => $storeid, scfg => $scfg, volname => $volname, client => client_of($storeid, $scfg));
    @disk{qw(name vmid template is_base)} = (parse($volname))[1, 2, 3, 5];
    $disk{prefix} = (PmsApp::Token::of($storeid))[1];
    $disk{volume} = $disk{prefix} . $disk{name};
    return bless(\%disk, $class);
}

# is_named tells whether a volume in the configuration of a guest is this disk. That of a linked clone has two parts.
sub is_named {
    my ($self, $volid) = @_;
    return scalar($volid =~ m{\A\Q$self->{storeid}\E:(?:[^/]+/)?\Q$self->{name}\E\z});
}

# url returns the path in REST of the volume, or of something below it.
sub url {
    my ($self, @more) = @_;
    return join('/', '/v1/volumes', map { PmsApp::Client::segment($_) } $self->{volume}, @more);
}

# get returns what the cluster says of the volume, or of something below it.
sub get {
    my ($self, @more) = @_;
    return $self->{client}->call('GET', $self->url(@more));
}

# find is `get`, but returns undef if there is no such thing.
sub find {
    my ($self, @more) = @_;
    return $self->{client}->call('GET', $self->url(@more), undef, missing => 1);
}

# check_active dies if the volume $v is demoted. QEMU would only say that it cannot log in.
sub check_active {
    my ($self, $v) = @_;
    die "disk '$self->{storeid}:$self->{volname}' is demoted, because the other site is to take it over: use the guest "
        . "there. pmsapp standby show says how to use it here again.\n"
        if $v && $v->{demoted};
    return;
}

# why_unserved says what the volume $v waits for. It returns '' if that is served, or unknown.
sub why_unserved {
    my ($v) = @_;
    return '' if !$v || $v->{served};

    my $why = $v->{reason} || 'it is not served yet';
    utf8::encode($why);
    return $why;
}

# post sends a body to a path below the volume.
sub post {
    my ($self, $body, @more) = @_;
    return $self->{client}->call('POST', $self->url(@more), $body);
}

# remove deletes something below the volume, and tells whether it was there.
sub remove {
    my ($self, @more) = @_;
    return defined($self->{client}->call('DELETE', $self->url(@more), undef, missing => 1));
}

# deletion_url returns the URL that deletes the volume $v with its export. It has the volume's id, so that a late call
# cannot hit a newer disk of that name.
sub deletion_url {
    my ($v) = @_;
    return '/v1/volumes/' . PmsApp::Client::segment($v->{id}) . '?unexport=1';
}

# label sets a label of the volume $v, unless it has that value. Labels are not worth a failure, so it only warns.
sub label {
    my ($self, $v, $name, $value) = @_;
    my %labels = %{ $v->{labels} // {} };
    return if is_overlay($self->{name}); # Only the merge changes the labels of an overlay.
    return if ($labels{$name} // '') eq $value;
    my (undef, $refusal) =
        $self->{client}->ask('POST', $self->url('labels'), { labels => { %labels, $name => $value } }, patience => 5);
    warn $refusal->{text} if $refusal;
    return;
}

# claim tells pmsApp that one host at a time uses the volume $v, unless somebody has said how it is used. Reads are faster
# then. That is not worth a failure, so it only warns.
sub claim {
    my ($self, $v) = @_;
    return if ($v->{use} // '') ne 'unknown' || $self->{is_base};
    my (undef, $refusal) = $self->{client}->ask('POST', $self->url('use'), { use => 'exclusive' }, patience => 5);
    warn $refusal->{text} if $refusal;
    return;
}

# target is the iSCSI name of the volume's target. pmsApp's docs/REST.md has the rule, which never changes.
sub target {
    my ($self) = @_;
    my $name = lc($self->{volume});
    $name = '-' . ($name =~ tr/_/:/r) if $name =~ /_/;
    return TARGET_PREFIX . $name;
}

# portal returns where this host logs in: at the home address of the node beside it, or else where all hosts can.
sub portal {
    my ($self) = @_;
    my ($home) = PmsApp::Home::chosen($self->{client}, $self->{scfg});
    return $home // common_portal($self->{scfg});
}

# common_portal returns the portal that a storage names, or that at the address of its server.
sub common_portal {
    my ($scfg) = @_;
    my ($portal, $server) = @{$scfg}{qw(portal server)};
    return $portal =~ /:\d+$/ ? $portal : "$portal:3260" if $portal;
    return ($server =~ /:/ ? "[$server]" : $server) . ':3260';
}

# place returns target and LUN of the disk, or of its snapshot, whose address only the cluster knows.
sub place {
    my ($self, $snap) = @_;
    return ($self->target, 1) if !defined($snap);
    my @place = place_of($self->get('snapshots', $snap))
        or die "snapshot '$snap' of '$self->{volname}' is not active\n";
    return @place;
}

# place_of returns target and LUN of a snapshot, and nothing if it is not exported.
sub place_of {
    my ($snapshot) = @_;
    my $export = $snapshot->{export} or return;
    my ($target, $lun) = "$export->{target} $export->{lun}" =~ /^([\w.:-]+) (\d+)$/ or die "odd address\n";
    return ($target, int($lun));
}

# blockdev returns the options with which QEMU opens the disk, or its snapshot.
sub blockdev {
    my ($self, $snap) = @_;
    my ($target, $lun) = $self->place($snap);
    return {
        driver => 'iscsi',
        transport => 'tcp',
        portal => $self->portal,
        target => $target,
        lun => $lun,
        # QEMU ignores the name that Proxmox gives it for all disks, and would invent one.
        'initiator-name' => PmsApp::Device::initiator(),
    };
}

1;
