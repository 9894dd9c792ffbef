package PVE::Storage::Custom::PmsAppPlugin;

# Proxmox's storage type "pmsapp": one mirrored volume for each disk of a guest. QEMU reaches it by its own iSCSI
# client, at an address that follows from names alone, so that guests start while the cluster elects a leader.
#
# This file has the configuration, the methods that answer by themselves, and the table of all others. Those are in the
# modules of PmsApp.

use strict;
use warnings;

use Symbol ();

use PVE::RESTEnvironment;

use PmsApp::Activation;
use PmsApp::Client;
use PmsApp::Deadline;
use PmsApp::Disk;
use PmsApp::Images;
use PmsApp::Snapshots;
use PmsApp::Storage;
use PmsApp::Stream;

use base qw(PVE::Storage::Plugin);

# Proxmox shares a storage of a foreign type between nodes only if the type is listed here.
push @PVE::Storage::Plugin::SHARED_STORAGE, 'pmsapp';

# The versions of Proxmox's interface for plugins that this one was written for. Version 11 came with Proxmox 8.4, and
# is the first that passes the token to a plugin as a secret.
use constant { OLDEST => 11, NEWEST => 17 };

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
        # Proxmox makes its dialog for the storage from these, and from the titles of the properties.
        'advanced-properties' => { port => 1, portal => 1 },
        meta => { 'display-name' => 'pmsApp' },
    };
}

# Two plugins that declare one property stop all storages of a host. So ours have a prefix, and `server`, `port` and
# `portal` are Proxmox's own.
sub properties {
    return {
        'pmsapp-token' => {
            title => 'Token',
            description => 'The token that pmsapp token add has made.',
            type => 'string',
        },
        'pmsapp-replicas' => {
            title => 'Replicas',
            description => 'How many nodes have a copy of each disk.',
            type => 'integer',
            minimum => 1,
            maximum => 3,
            default => 2,
        },
        'pmsapp-prove' => {
            title => 'Monthly Test Restore',
            description => 'Try each month whether a copy of each virtual machine starts from its backup.',
            type => 'boolean',
            default => 0,
        },
        'pmsapp-class' => {
            title => 'Pool Class',
            description => 'The class of the pools in which new disks are made, such as ssd or hdd.',
            type => 'string',
            pattern => '[a-z0-9][a-z0-9_-]{0,31}',
        },
    };
}

sub options {
    return {
        server => {}, # It is needed, and changes with the virtual address.
        port => { optional => 1 },
        portal => { optional => 1 },
        'pmsapp-token' => { optional => 1 },
        'pmsapp-replicas' => { optional => 1 },
        'pmsapp-class' => { optional => 1 },
        'pmsapp-prove' => { optional => 1 },
        map { $_ => { optional => 1 } } qw(nodes disable content bwlimit shared),
    };
}

# Methods that call the cluster

# How many seconds a method has for all its calls: in a task, and outside of tasks. There it occupies one of the three
# processes that answer the host's page, which gives up after 30 seconds.
my %SECONDS = (
    status => [4, 4], # pvestatd asks all storages in turn, every ten seconds.
    question => [PmsApp::Client::PATIENCE, 4],
    change => [PmsApp::Client::PATIENCE, 20],
    # These take as long as their data needs. What they do before and after has the time of a change.
    transfer => [PmsApp::Deadline::FOR_EVER, PmsApp::Deadline::FOR_EVER],
);

# The module that has each method, and its kind of deadline.
my %METHODS = (
    'PmsApp::Storage' => {
        status => [qw(status)],
        question => [qw(get_identity list_images volume_size_info get_volume_attribute)],
        change => [qw(on_add_hook on_update_hook on_update_hook_full on_delete_hook)],
    },
    'PmsApp::Images' => {
        change => [qw(alloc_image clone_image free_image volume_resize rename_volume create_base),
            qw(update_volume_attribute)],
    },
    'PmsApp::Activation' => {
        question => [qw(path qemu_blockdev_options)],
        change => [qw(activate_volume deactivate_volume map_volume unmap_volume)],
    },
    'PmsApp::Snapshots' => {
        question => [qw(volume_snapshot_info volume_rollback_is_possible)],
        change => [qw(volume_snapshot volume_snapshot_delete)],
        transfer => [qw(volume_snapshot_rollback)],
    },
    'PmsApp::Stream' => { transfer => [qw(volume_export volume_import)] },
);

for my $module (keys %METHODS) {
    for my $kind (keys %{ $METHODS{$module} }) {
        install($_, $module->can($_), $SECONDS{$kind}) for @{ $METHODS{$module}->{$kind} };
    }
}

# install makes a function a method of the plugin, which runs under a deadline. If one method calls another, the
# deadline of the first counts for both.
sub install {
    my ($name, $function, $seconds) = @_;
    *{ Symbol::qualify_to_ref($name, __PACKAGE__) } = sub {
        my (@arguments) = @_;
        my $limit = PmsApp::Deadline::in_method() ? PmsApp::Deadline::remaining()
            : $seconds->[PVE::RESTEnvironment->is_worker() ? 0 : 1];
        return PmsApp::Deadline::within($limit, sub { $function->(@arguments) });
    };
    return;
}

# Methods that answer by themselves

sub parse_volname {
    my ($class, $volname) = @_;
    return PmsApp::Disk::parse($volname);
}

# Proxmox asks this before nearly every call. Guests start and calls wait while no leader answers, so that is no reason
# to refuse them.
sub check_connection { return 1 }
sub activate_storage { return 1 }
sub deactivate_storage { return 1 }

sub volume_qemu_snapshot_method { return 'storage' }

# A container's backup mounts a snapshot without replaying its journal, so the file system must be clean in it.
sub volume_snapshot_needs_fsfreeze { return 1 }

sub volume_has_feature {
    my ($class, $scfg, $feature, $storeid, $volname, $snap, $running, $opts) = @_;
    return if PmsApp::Disk::is_overlay($volname);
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

sub volume_export_formats {
    my ($class, $scfg, $storeid, $volname, $snap, $base_snap, $with_snapshots) = @_;
    return if PmsApp::Disk::is_overlay($volname);
    return defined($snap) || defined($base_snap) || $with_snapshots ? () : ('raw+size');
}

sub volume_import_formats { return volume_export_formats(@_) }

1;
