package PVE::Storage::Custom::PmsAppPlugin;

# Proxmox's storage type "pmsapp": one mirrored volume for each disk of a guest. QEMU reaches it by its own iSCSI
# client, at an address that follows from names alone, so that guests start while the cluster elects a leader.

use strict;
use warnings;

use JSON ();
use POSIX ();
use Time::Local ();

use PVE::Cluster;
use PVE::Tools qw(file_get_contents file_set_contents run_command);

use PmsApp::Client;
use PmsApp::Device;
use PmsApp::Token;

use base qw(PVE::Storage::Plugin);

# Proxmox shares a storage of a foreign type between nodes only if the type is listed here.
push @PVE::Storage::Plugin::SHARED_STORAGE, 'pmsapp';

# The versions of Proxmox's interface for plugins that this one was written for. Version 11 came with Proxmox 8.4, and
# is the first that passes the token to a plugin as a secret.
use constant { OLDEST => 11, NEWEST => 15 };

# The snapshot of a template's disk that linked clones begin as. Proxmox's own storage types use the same name.
use constant BASE => '__base__';

# The iSCSI name by which qemu-img and Proxmox's cloud-init disks log in.
use constant QEMU_INITIATOR => 'iqn.2008-11.org.linux-kvm';

sub api {
    my $host = PVE::Storage::APIVER();
    return $host < OLDEST ? OLDEST : $host > NEWEST ? NEWEST : $host;
}

# Configuration

sub type { return 'pmsapp' }

sub plugindata {
    return {
        content => [{ images => 1, rootdir => 1, none => 1 }, { images => 1 }],
        format => [{ raw => 1 }, 'raw'],
        'sensitive-properties' => { 'pmsapp-token' => 1 },
    };
}

# Two plugins that declare one property stop all storages of a host. So ours have a prefix, and `server`, `port` and
# `portal` are Proxmox's own.
sub properties {
    return {
        'pmsapp-token' => { description => 'The token that pmsapp token add has made.', type => 'string' },
        'pmsapp-replicas' => {
            description => 'How many nodes have a copy of each disk.',
            type => 'integer',
            minimum => 1,
            maximum => 3,
            default => 2,
        },
    };
}

sub options {
    return {
        server => { fixed => 1 },
        port => { optional => 1 },
        portal => { optional => 1 },
        'pmsapp-token' => { optional => 1 },
        'pmsapp-replicas' => { optional => 1 },
        map { $_ => { optional => 1 } } qw(nodes disable content bwlimit shared),
    };
}

sub on_add_hook {
    my ($class, $storeid, $scfg, %sensitive) = @_;
    my $token = $sensitive{'pmsapp-token'}
        // die '--pmsapp-token is missing: ' . PmsApp::Token::command($storeid) . " makes one\n";
    PmsApp::Token::forget($storeid); # that of an earlier storage with this name
    PmsApp::Token::keep($storeid, $scfg, $token);
    my $disks = @{ $class->list_images($storeid, $scfg) };
    warn "storage '$storeid' has $disks disks already. If they belong to another Proxmox cluster, remove the storage "
        . "here (pvesm remove $storeid), because guests with the same numbers would share their disks. Then add one "
        . "with another name, and with a token for its own prefix.\n"
        if $disks;
    return;
}

sub on_update_hook {
    my ($class, $storeid, $scfg, %sensitive) = @_;
    return if !exists($sensitive{'pmsapp-token'});
    die "a storage cannot do without its token: name another one\n" if !defined($sensitive{'pmsapp-token'});
    PmsApp::Token::keep($storeid, $scfg, $sensitive{'pmsapp-token'});
    return;
}

sub on_update_hook_full {
    my ($class, $storeid, $scfg, $update, $delete, $sensitive) = @_;
    return $class->on_update_hook($storeid, { %$scfg, %$update }, %$sensitive);
}

sub on_delete_hook {
    my ($class, $storeid, $scfg) = @_;
    PmsApp::Token::forget($storeid);
    return;
}

# The cluster, and names

sub client {
    my ($storeid, $scfg) = @_;
    my ($token) = PmsApp::Token::of($storeid);
    return PmsApp::Client->new(server => $scfg->{server}, port => $scfg->{port}, token => $token);
}

# volume is the name that a disk's volume has in pmsApp.
sub volume {
    my ($class, $storeid, $volname) = @_;
    my (undef, $prefix) = PmsApp::Token::of($storeid);
    return $prefix . ($class->parse_volname($volname))[1];
}

sub url {
    my ($volume, @more) = @_;
    return join('/', '/v1/volumes', map { PmsApp::Client::segment($_) } $volume, @more);
}

# parse_volname knows vm-100-disk-0, base-100-disk-0, vm-100-cloudinit, vm-100-state-SNAPSHOT, and for a linked clone
# base-100-disk-0/vm-101-disk-0.
sub parse_volname {
    my ($class, $volname) = @_;
    $volname =~ m!^(?:(base-(\d+)-[\w.-]+)/)?((vm|base)-(\d+)-[\w.-]+)$!a
        or die "unable to parse pmsapp volume name '$volname': disks have names such as vm-100-disk-0, with letters, "
        . "digits, and - _ . after the guest's number\n";
    return ('images', $3, $5, $1, $2, $4 eq 'base' ? 1 : undef, 'raw');
}

# target is the iSCSI name of a volume's target. pmsApp's docs/REST.md has the rule, which never changes.
sub target {
    my $name = lc($_[0]);
    $name = '-' . ($name =~ tr/_/:/r) if $name =~ /_/;
    return "iqn.2026-11.app.pmsapp:$name";
}

sub portal {
    my ($scfg) = @_;
    return $scfg->{portal} =~ /:\d+$/ ? $scfg->{portal} : "$scfg->{portal}:3260" if $scfg->{portal};
    return ($scfg->{server} =~ /:/ ? "[$scfg->{server}]" : $scfg->{server}) . ':3260';
}

# initiator is the iSCSI name of this host.
sub initiator {
    my $text = eval { file_get_contents('/etc/iscsi/initiatorname.iscsi') } // '';
    my ($name) = $text =~ /^InitiatorName=(\S+)/m
        or die "this host has no name for iSCSI: apt install open-iscsi makes one\n";
    return lc($name);
}

# The address of a disk

# place returns target and LUN of a disk, or of its snapshot, whose address only the cluster knows.
sub place {
    my ($class, $scfg, $storeid, $volname, $snap) = @_;
    my $volume = $class->volume($storeid, $volname);
    return (target($volume), 1) if !defined($snap);
    my @place = place_of(client($storeid, $scfg)->call('GET', url($volume, 'snapshots', $snap)));
    return @place if @place;
    die "snapshot '$snap' of '$volname' is not active\n";
}

# place_of returns target and LUN of a snapshot, and nothing if it is not exported.
sub place_of {
    my $export = $_[0]->{export} or return;
    my ($target, $lun) = "$export->{target} $export->{lun}" =~ /^([\w.:-]+) (\d+)$/ or die "odd address\n";
    return ($target, int($lun));
}

sub path {
    my ($class, $scfg, $volname, $storeid, $snap) = @_;
    my ($target, $lun) = $class->place($scfg, $storeid, $volname, $snap);
    my $path = 'iscsi://' . portal($scfg) . "/$target/$lun";
    return wantarray ? ($path, ($class->parse_volname($volname))[2], 'images') : $path;
}

sub qemu_blockdev_options {
    my ($class, $scfg, $storeid, $volname, $machine_version, $options) = @_;
    my ($target, $lun) = $class->place($scfg, $storeid, $volname, $options->{'snapshot-name'});
    return {
        driver => 'iscsi',
        transport => 'tcp',
        portal => portal($scfg),
        target => $target,
        lun => $lun,
        # QEMU ignores the name that Proxmox gives it for all disks, and would invent one.
        'initiator-name' => initiator(),
    };
}

# The storage

sub status {
    my ($class, $storeid, $scfg, $cache) = @_;
    my $replicas = $scfg->{'pmsapp-replicas'} || 2;
    my $space = client($storeid, $scfg)->call('GET', "/v1/capacity?replicas=$replicas", undef, patience => 0);
    return ($space->{size}, $space->{free}, $space->{size} - $space->{free}, 1);
}

sub get_identity {
    my ($class, $storeid, $scfg) = @_;
    return client($storeid, $scfg)->call('GET', '/v1/capacity')->{cluster};
}

# Proxmox asks this before nearly every call. Guests start and calls wait while no leader answers, so that is no reason
# to refuse them.
sub check_connection { return 1 }
sub activate_storage { return 1 }
sub deactivate_storage { return 1 }

# Disks

sub list_images {
    my ($class, $storeid, $scfg, $vmid, $vollist, $cache) = @_;
    my (undef, $prefix) = PmsApp::Token::of($storeid);
    my $all = $cache->{pmsapp}->{$storeid} //=
        client($storeid, $scfg)->call('GET', '/v1/volumes?prefix=' . PmsApp::Client::segment($prefix));
    my @images;
    for my $v (@$all) {
        next if $v->{share};
        my ($name, $owner) = $v->{name} =~ /^\Q$prefix\E((?:vm|base)-(\d+)-[\w.-]+)$/ or next;
        my $parent = parent($prefix, $v);
        my $volid = "$storeid:" . (template_of($parent) // '') . $name;
        next if $vollist ? !grep({ $_ eq $volid } @$vollist) : defined($vmid) && $owner != $vmid;
        push @images, {
            volid => $volid,
            format => 'raw',
            vmid => int($owner),
            size => $v->{size},
            used => $v->{used},
            defined($parent) ? (parent => $parent) : (),
        };
    }
    return \@images;
}

# parent is the snapshot whose data a disk shares, such as base-100-disk-0@__base__. A disk that shares none has no
# parent.
sub parent {
    my ($prefix, $v) = @_;
    my $source = $v->{source} or return undef;
    my ($name) = $source->{volume} =~ /^\Q$prefix\E((?:vm|base)-\d+-[\w.-]+)$/ or return undef;
    return "$name\@$source->{snapshot}";
}

# template_of is the first part of a linked clone's name, such as base-100-disk-0/. By it Proxmox knows that the
# template is in use, and refuses to delete it.
sub template_of {
    my ($parent) = @_;
    return ($parent // '') =~ /^(base-.*)\@\Q${\BASE}\E$/ ? "$1/" : undef;
}

sub alloc_image {
    my ($class, $storeid, $scfg, $vmid, $format, $name, $kib) = @_;
    die "format '$format' is not available: pmsApp has raw disks\n" if ($format // 'raw') ne 'raw';
    die "illegal name '$name': it should begin with 'vm-$vmid-'\n" if $name && $name !~ /^vm-\Q$vmid\E-/;
    $name = $class->state_name($storeid, $scfg, $vmid, $name) if $name && $name =~ /^vm-\d+-state-/;
    $name ||= $class->find_free_diskname($storeid, $scfg, $vmid, 'raw');
    my $bytes = round_up($kib * 1024);
    client($storeid, $scfg)->call('POST', '/v1/volumes', {
        name => $class->volume($storeid, $name),
        size => $bytes < 1 << 20 ? 1 << 20 : $bytes,
        replicas => int($scfg->{'pmsapp-replicas'} || 2),
        export => first_hosts(),
    });
    return $name;
}

# state_name returns the name of a new disk for a guest's RAM. Proxmox names it after the snapshot, whose name may end
# with a hyphen, or differ from another one only in capitals. Volumes cannot have such names, so the disk gets a number.
sub state_name {
    my ($class, $storeid, $scfg, $vmid, $name) = @_;
    my %taken = map { lc($_->{volid}) => $_->{volid} } @{ $class->list_images($storeid, $scfg, $vmid) };
    my $like = $taken{ lc("$storeid:$name") } // '';
    return $name if $name !~ /-$/ && ($like eq '' || $like eq "$storeid:$name"); # the cluster refuses the same name
    $name =~ s/-+$//;
    my $n = 2;
    $n++ while $taken{ lc("$storeid:$name-$n") };
    return "$name-$n";
}

# first_hosts lets this host use a new disk. The others are added when they activate it.
sub first_hosts { return { initiators => [initiator(), QEMU_INITIATOR] } }

# clone_image makes a linked clone of a template's disk, or of a snapshot of any disk. It shares the data that it does
# not change.
sub clone_image {
    my ($class, $scfg, $storeid, $volname, $vmid, $snap) = @_;
    my (undef, $source, undef, undef, undef, $is_base) = $class->parse_volname($volname);
    my $of_base = !length($snap // '');
    die "'$volname' is no template's disk: a linked clone of it needs a snapshot\n" if $of_base && !$is_base;
    my $known = $class->volume_snapshot_info($scfg, $storeid, $volname);
    if ($of_base && !$known->{ +BASE }) {
        $class->volume_snapshot($scfg, $storeid, $volname, BASE);
    } elsif (!$of_base && !$known->{$snap}) {
        die "disk '$volname' has no snapshot '$snap'\n";
    }
    my $name = $class->find_free_diskname($storeid, $scfg, $vmid, 'raw');
    client($storeid, $scfg)->call('POST', '/v1/clones', {
        source => $class->volume($storeid, $volname),
        snapshot => $of_base ? BASE : $snap,
        name => $class->volume($storeid, $name),
        export => first_hosts(),
    }, missing => 1)
        or die "this pmsApp cluster is too old for linked clones: install the release of this plugin on all its nodes, "
        . "and then run there: pmsapp cluster upgrade finish\n";
    return $of_base ? "$source/$name" : $name;
}

# round_up makes a size one that a volume can have: a multiple of 4096 bytes.
sub round_up { return 4096 * POSIX::ceil($_[0] / 4096) }

# free_image moves a disk to the trash, where pmsApp keeps it for a day. Its name is free at once.
sub free_image {
    my ($class, $storeid, $scfg, $volname, $is_base, $format) = @_;
    $class->unmap_volume($storeid, $scfg, $volname);
    my $volume = $class->volume($storeid, $volname);
    if (!client($storeid, $scfg)->call('DELETE', url($volume) . '?unexport=1', undef, missing => 1)) {
        warn "disk '$volname' did not exist any more\n";
        return;
    }
    my ($size, $free) = eval { $class->status($storeid, $scfg) };
    warn "pmsApp has hardly any space left, and keeps the deleted disk in its trash for a day. To free its space now, "
        . "run this on a node of pmsApp: pmsapp volume purge $volume\n"
        if $size && $free < $size / 50;
    return;
}

sub volume_size_info {
    my ($class, $scfg, $storeid, $volname, $timeout) = @_;
    my $v = client($storeid, $scfg)->call('GET', url($class->volume($storeid, $volname)));
    my ($size) = $v->{size} =~ /^(\d+)$/;
    return $size if !wantarray;
    my (undef, $prefix) = PmsApp::Token::of($storeid);
    return ($size, 'raw', $v->{used} // 0, parent($prefix, $v));
}

sub volume_resize {
    my ($class, $scfg, $storeid, $volname, $bytes, $running, $snap) = @_;
    die "a snapshot cannot be resized\n" if defined($snap);
    client($storeid, $scfg)
        ->call('POST', url($class->volume($storeid, $volname), 'size'), { size => round_up($bytes) });
    PmsApp::Device::resized(target($class->volume($storeid, $volname)));
    return;
}

sub rename_volume {
    my ($class, $scfg, $storeid, $volname, $vmid, $new) = @_;
    $new ||= $class->find_free_diskname($storeid, $scfg, $vmid, 'raw');
    return "$storeid:" . $class->renamed($scfg, $storeid, $volname, $new);
}

# renamed renames a disk, and returns its whole new name: a linked clone keeps that of its template.
sub renamed {
    my ($class, $scfg, $storeid, $volname, $new) = @_;
    my $template = ($class->parse_volname($volname))[3];
    $class->unmap_volume($storeid, $scfg, $volname); # the name of the target changes, too
    client($storeid, $scfg)->call('POST', url($class->volume($storeid, $volname), 'rename'),
        { name => $class->volume($storeid, $new) });
    return defined($template) ? "$template/$new" : $new;
}

# create_base makes a disk that of a template. The snapshot for linked clones is made with the first of them: nobody
# writes to a template's disk before.
sub create_base {
    my ($class, $storeid, $scfg, $volname) = @_;
    my (undef, $name, undef, undef, undef, $is_base) = $class->parse_volname($volname);
    die "'$volname' is a template's disk already\n" if $is_base;
    return $class->renamed($scfg, $storeid, $volname, $name =~ s/^vm-/base-/r);
}

# Using a disk

# activate_volume lets this host use a disk, and says on pmsApp's page whose it is. It waits while no node leads, so
# that a guest can start then, too.
sub activate_volume {
    my ($class, $storeid, $scfg, $volname, $snap, $cache, $hints) = @_;
    my ($client, $volume) = (client($storeid, $scfg), $class->volume($storeid, $volname));
    my ($v, $error) = reached($client, $scfg, $volume);
    if ($error) { # hosts that may use the disk already need nothing else
        die $error if defined($snap);
        warn "${error}The portal answers, so disk '$volname' is used all the same.\n";
        return 1;
    }
    die "disk '$storeid:$volname' does not exist\n" if !$v;
    admit($client, $volume, $v);
    name_guest($client, $volume, $v, ($class->parse_volname($volname))[2]);
    $client->call('POST', url($volume, 'snapshots', $snap, 'export'), {}) if defined($snap);
    return 1;
}

# reached waits until the portal answers, because QEMU does not start without. It returns what the cluster says of the
# volume, which is nothing if there is none, and the error if the cluster does not say it.
sub reached {
    my ($client, $scfg, $volume) = @_;
    my $until = time() + PmsApp::Client::PATIENCE;
    while (1) {
        my $v = eval { $client->call('GET', url($volume), undef, missing => 1, patience => 5) };
        my $error = $@;
        return ($v, $error) if !$v && !$error || PmsApp::Device::answers(portal($scfg));
        die "${error}The portal " . portal($scfg) . ' does not answer. Look whether a node of pmsApp leads '
            . "(pmsapp status), and whether this host reaches that address.\n"
            if time() >= $until;
        select(undef, undef, undef, 0.3);
    }
}

# admit adds this host to those that may use a volume. Several hosts may do it at the same time, so it looks again.
sub admit {
    my ($client, $volume, $v) = @_;
    my $me = initiator();
    for (1 .. 10) {
        my $all = $v->{lun} ? $v->{lun}->{initiators} : [];
        return if $v->{lun} && (!@$all || grep { $_ eq $me } @$all);
        $client->call('POST', '/v1/luns', {
            volume => $volume,
            initiators => [@$all, $me, @$all ? () : QEMU_INITIATOR],
            $v->{lun} ? (change => JSON::true) : (),
        });
        $v = $client->call('GET', url($volume));
    }
    die "other hosts keep changing who may use volume '$volume'\n";
}

# name_guest labels a volume with its guest's number and name.
sub name_guest {
    my ($client, $volume, $v, $vmid) = @_;
    my $guest = eval { PVE::Cluster::get_guest_config_property('name', $vmid)->{$vmid}->{name} };
    my $label = defined($guest) ? "$vmid ($guest)" : "$vmid";
    my $labels = $v->{labels} // {};
    return if ($labels->{guest} // '') eq $label;
    eval { $client->call('POST', url($volume, 'labels'), { labels => { %$labels, guest => $label } }, patience => 5) };
    warn $@ if $@;
    return;
}

# deactivate_volume leaves the address of a disk as it is: another host may use the disk.
sub deactivate_volume {
    my ($class, $storeid, $scfg, $volname, $snap, $cache) = @_;
    $class->unmap_volume($storeid, $scfg, $volname, $snap);
    return 1 if !defined($snap);
    my $at = url($class->volume($storeid, $volname), 'snapshots', $snap, 'export');
    client($storeid, $scfg)->call('DELETE', $at, undef, missing => 1);
    return 1;
}

# map_volume makes a disk, or a snapshot of it, a device of this host, and returns the device's path. Proxmox needs one
# for containers.
sub map_volume {
    my ($class, $storeid, $scfg, $volname, $snap, $hints) = @_;
    my $at = url($class->volume($storeid, $volname), defined($snap) ? ('snapshots', $snap) : ());
    my $serial = client($storeid, $scfg)->call('GET', $at)->{id}; # of snapshots, too
    my ($target) = $class->place($scfg, $storeid, $volname, $snap);
    return PmsApp::Device::attach(portal($scfg), $target, $serial);
}

# unmap_volume ends what map_volume has done. For other disks it does nothing.
sub unmap_volume {
    my ($class, $storeid, $scfg, $volname, $snap) = @_;
    my $volume = $class->volume($storeid, $volname);
    my $target = target($volume);
    if (defined($snap)) {
        my $x = client($storeid, $scfg)->call('GET', url($volume, 'snapshots', $snap), undef, missing => 1) or return 1;
        ($target) = place_of($x) or return 1;
    }
    PmsApp::Device::detach($target);
    return 1;
}

# Snapshots

sub volume_qemu_snapshot_method { return 'storage' }

# A container's backup mounts a snapshot without replaying its journal, so the file system must be clean in it.
sub volume_snapshot_needs_fsfreeze { return 1 }

sub volume_snapshot {
    my ($class, $scfg, $storeid, $volname, $snap) = @_;
    client($storeid, $scfg)
        ->call('POST', '/v1/snapshots', { volumes => [$class->volume($storeid, $volname)], name => $snap });
    return;
}

sub volume_snapshot_info {
    my ($class, $scfg, $storeid, $volname) = @_;
    my $all = client($storeid, $scfg)->call('GET', url($class->volume($storeid, $volname), 'snapshots'));
    return {
        map { $_->{name} => { id => $_->{id}, timestamp => seconds($_->{time}), 'virtual-size' => $_->{size} } } @$all
    };
}

# seconds reads a time such as 2026-12-21T08:30:00Z.
sub seconds {
    my @t = $_[0] =~ /^(\d+)-(\d+)-(\d+)T(\d+):(\d+):(\d+)/ or return 0;
    return Time::Local::timegm_modern($t[5], $t[4], $t[3], $t[2], $t[1] - 1, $t[0]);
}

# A volume can go back to any of its snapshots: newer ones stay.
sub volume_rollback_is_possible {
    my ($class, $scfg, $storeid, $volname, $snap, $blockers) = @_;
    client($storeid, $scfg)
        ->call('GET', url($class->volume($storeid, $volname), 'snapshots', $snap), undef, missing => 1)
        or die "disk '$volname' has no snapshot '$snap'\n";
    return 1;
}

# volume_snapshot_rollback returns at once: the guest can start, and its I/O waits for what is still to be written.
# pmsApp keeps what the disk was as a snapshot; here it expires after a day.
sub volume_snapshot_rollback {
    my ($class, $scfg, $storeid, $volname, $snap) = @_;
    my ($client, $volume) = (client($storeid, $scfg), $class->volume($storeid, $volname));
    my $back = $client->call('POST', url($volume, 'snapshots', $snap, 'restore'), {});
    $client->call('POST', url($volume, 'snapshots', $back->{before}), { expire_seconds => 86400 }, missing => 1)
        if $back->{before};
    return;
}

sub volume_snapshot_delete {
    my ($class, $scfg, $storeid, $volname, $snap, $running) = @_;
    $class->deactivate_volume($storeid, $scfg, $volname, $snap);
    client($storeid, $scfg)
        ->call('DELETE', url($class->volume($storeid, $volname), 'snapshots', $snap), undef, missing => 1)
        or warn "snapshot '$snap' of '$volname' did not exist any more\n";
    return;
}

sub volume_has_feature {
    my ($class, $scfg, $feature, $storeid, $volname, $snap, $running, $opts) = @_;
    my $state = defined($snap) ? 'snap' : ($class->parse_volname($volname))[5] ? 'base' : 'current';
    my %has = (
        snapshot => { current => 1, snap => 1 },
        clone => { base => 1, snap => 1 },
        template => { current => 1 },
        copy => { base => 1, current => 1, snap => 1 },
        sparseinit => { base => 1, current => 1 },
        rename => { current => 1 },
    );
    return $has{$feature}{$state};
}

# Moving a disk to another storage while its guest is off

sub volume_export_formats {
    my ($class, $scfg, $storeid, $volname, $snap, $base_snap, $with_snapshots) = @_;
    return defined($snap) || defined($base_snap) || $with_snapshots ? () : ('raw+size');
}

sub volume_import_formats { return volume_export_formats(@_) }

sub volume_export {
    my ($class, $scfg, $storeid, $fh, $volname, $format, @snapshots) = @_;
    die "format '$format' is not available\n"
        if !grep { $_ eq $format } $class->volume_export_formats($scfg, $storeid, $volname, @snapshots);
    PVE::Storage::Plugin::write_common_header($fh, scalar($class->volume_size_info($scfg, $storeid, $volname)));
    $class->with_file($scfg, $storeid, $volname, sub {
        run_command(['dd', "if=$_[0]", 'bs=1M', 'status=none'], output => '>&' . fileno($fh));
    });
    return;
}

sub volume_import {
    my ($class, $scfg, $storeid, $fh, $volname, $format, $snap, $base_snap, $with_snapshots, $allow_rename) = @_;
    die "format '$format' is not available\n"
        if !grep { $_ eq $format }
        $class->volume_import_formats($scfg, $storeid, $volname, $snap, $base_snap, $with_snapshots);
    my (undef, $name, $vmid) = $class->parse_volname($volname);
    my $bytes = PVE::Storage::Plugin::read_common_header($fh);
    # Proxmox holds no lock here, and two imports would choose the same name.
    $name = $class->cluster_lock_storage($storeid, 1, undef, sub {
        my $taken = grep { $_->{volid} eq "$storeid:$name" } @{ $class->list_images($storeid, $scfg, $vmid) };
        die "disk '$name' exists\n" if $taken && !$allow_rename;
        return $class->alloc_image($storeid, $scfg, $vmid, 'raw', $taken ? undef : $name, $bytes / 1024);
    });
    eval {
        $class->with_file($scfg, $storeid, $name, sub {
            run_command(['dd', "of=$_[0]", 'bs=64k', 'iflag=fullblock', 'conv=notrunc,sparse,fsync', 'status=none'],
                input => '<&' . fileno($fh));
        });
    };
    if (my $error = $@) {
        $class->free_image($storeid, $scfg, $name);
        die $error;
    }
    return "$storeid:$name";
}

# with_file calls $code with a file that has a disk's bytes, and that QEMU's storage daemon makes of the disk.
sub with_file {
    my ($class, $scfg, $storeid, $volname, $code) = @_;
    my $at = "/run/pmsapp-export-$$";
    my $disk = { %{ $class->qemu_blockdev_options($scfg, $storeid, $volname) }, 'node-name' => 'disk' };
    file_set_contents($at, '');
    eval {
        run_command([
            'qemu-storage-daemon', '--daemonize', '--pidfile', "$at.pid",
            '--blockdev', JSON->new->canonical->encode($disk),
            '--export', "type=fuse,id=file,node-name=disk,mountpoint=$at,writable=on",
        ]);
        $code->($at);
    };
    my $error = $@;
    if (my ($pid) = (eval { file_get_contents("$at.pid") } // '') =~ /^(\d+)/) {
        kill('TERM', $pid);
        for (1 .. 300) { # it writes what it still has, and ends the mount
            last if !kill(0, $pid);
            select(undef, undef, undef, 0.1);
        }
    }
    unlink($at, "$at.pid");
    die $error if $error;
    return;
}

# Notes

sub get_volume_attribute {
    my ($class, $scfg, $storeid, $volname, $attribute) = @_;
    return if $attribute ne 'notes' && $attribute ne 'protected';
    my $v = client($storeid, $scfg)->call('GET', url($class->volume($storeid, $volname)));
    return $attribute eq 'notes' ? $v->{note} // '' : ($v->{labels}->{protected} // '') eq 'yes' ? 1 : 0;
}

sub update_volume_attribute {
    my ($class, $scfg, $storeid, $volname, $attribute, $value) = @_;
    my ($client, $at) = (client($storeid, $scfg), url($class->volume($storeid, $volname)));
    if ($attribute eq 'notes') {
        $client->call('POST', "$at/labels", { note => $value // '' });
    } elsif ($attribute eq 'protected') {
        my %labels = %{ $client->call('GET', $at)->{labels} // {} };
        delete $labels{protected};
        $client->call('POST', "$at/labels", { labels => { %labels, $value ? (protected => 'yes') : () } });
    } else {
        die "attribute '$attribute' is not available for pmsApp's disks\n";
    }
    return;
}

1;
