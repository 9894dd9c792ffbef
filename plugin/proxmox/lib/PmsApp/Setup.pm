package PmsApp::Setup;

# What `pmsapp setup --nodes` asks of a Proxmox host. The request is JSON on standard input, because it may have the
# token, and the answer is JSON on standard output.

use strict;
use warnings;

use JSON ();

use PVE::API2::Storage::Config;
use PVE::Cluster;
use PVE::RPCEnvironment;
use PVE::Storage;
use PVE::Tools;

use PmsApp::Deadline;
use PmsApp::Token;

# main tells whether the storage exists, and what the admin still has to do. With a token, it adds the storage first.
sub main {
    my $request = JSON->new->decode(do { local $/; readline(STDIN) });
    my ($name, $server) = @$request{qw(storage server)};

    die "'$name' cannot name the storage: give --storage 2 to 30 small letters, digits and hyphens\n"
        if $name !~ /\A[a-z][a-z0-9-]{0,28}[a-z0-9]\z/;

    PVE::RPCEnvironment->setup_default_cli_env();
    die "the Proxmox cluster has no quorum, so it cannot get a storage: see pvecm status\n"
        if !PVE::Cluster::check_cfs_quorum(1);

    add($request) if $request->{token};

    my $storage = PVE::Storage::config()->{ids}->{$name};
    die "Proxmox has another storage with the name '$name': choose a name with --storage\n"
        if $storage && ($storage->{type} ne 'pmsapp' || $storage->{server} ne $server);

    # A storage that was there before may have the token of a former cluster.
    PmsApp::Deadline::within(20, sub { PmsApp::Token::try_server($name, $storage) })
        if $storage && $request->{step} eq 'connect';

    print JSON->new->encode({ exists => $storage ? JSON::true : JSON::false, todo => [todo($name)] }), "\n";
    return;
}

# add does what `pvesm add` does. Proxmox refuses a name that exists.
sub add {
    my ($request) = @_;
    my ($port) = $request->{api} =~ /:(\d+)\z/;

    PVE::API2::Storage::Config->create({
        type => 'pmsapp',
        storage => $request->{storage},
        server => $request->{server},
        content => 'images,rootdir',
        'pmsapp-token' => $request->{token},
        $port != 7443 ? (port => $port) : (),
        $request->{portal} !~ /:3260\z/ ? (portal => $request->{portal}) : (),
    });
    return;
}

# todo returns the sentences that say what is left to do in Proxmox.
sub todo {
    my ($name) = @_;
    my $hosts = keys %{ PVE::Cluster::get_members() // {} };
    my $corosync = eval { PVE::Tools::file_get_contents('/etc/pve/corosync.conf') } // '';

    my @todo = ("Move a guest's disk to the new storage, as in: qm disk move 100 scsi0 $name --delete 1");
    push @todo, 'Give Proxmox its own third vote: install corosync-qnetd on the witness and corosync-qdevice on the '
        . 'hosts, and type pvecm qdevice setup WITNESS on one host.'
        if $hosts == 2 && $corosync !~ /^\s*device\s*\{/m;
    push @todo, 'If a Proxmox host is no storage node, install pmsapp-proxmox there, too.' if $hosts > 1;
    return @todo;
}

1;
