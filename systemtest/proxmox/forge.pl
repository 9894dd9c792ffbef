#!/usr/bin/perl
# forge.pl [ROUNDS] plans guests from random configurations, and answers each question with no. It dies if a result
# reaches the host or another guest. It reads the results without the plugin's parser. Each run has the same inputs.

use strict;
use warnings;

use JSON ();

use PVE::Cluster;

use Machine;
use PmsApp::Backup::Plan;

my ($storeid, $scfg) = %{ JSON::decode_json($ENV{STORAGES}) };
my @KEYS = (qw(args hookscript hostpci0 usb0 serial0 parallel0 rng0 vmstate lock cdrom cicustom ivshmem virtiofs0 dev0
    features lxc.hook.mount unprivileged name net0 neT0 netN onboot scsi0 scsi1 ide2 efidisk0 unused0 rootfs mp0
    [PENDING]), '#');
my @VALUES = (qw(/dev/sda file=/dev/sda volume=/etc import-from=/etc format=qcow2 media=cdrom cdrom none socket spice 0
    1 nesting=1 mount=nfs /dev/urandom local:iso/here.iso local:iso/../x local:vm-7-cloudinit),
    map { "$storeid:vm-$_-disk-0" } 100, 555);
my @NOISE = ("\n", "\r", "\t", "\0", "\x85", "\xa0", "\x{2028}", ' ', ',', '=', ':', '#', '[', '%0A', 'file=');

sub pick {
    my (@all) = @_;
    return $all[rand(@all)];
}

sub line {
    my $line = pick(@KEYS) . pick(': ', ':', ' = ') . join(',', map { pick(@VALUES) } 0 .. rand(3));
    substr($line, rand(length($line) + 1), rand(2), pick(@NOISE)) while rand() < 0.25;
    return "$line\n";
}

sub is_safe {
    my ($line, $plan) = @_;
    return 0 if $line =~ /[\0-\x08\x0a-\x1f]/;
    return 1 if $line =~ /\A(?:\#|name: |boot: |unprivileged: 1\z|serial0: socket\z|usb0: spice\z)/;
    return 1 if $line =~ m{\A(?:rng0: (?:/dev/urandom,?)+|features: (?:nesting=1,?)+)\z};
    return !$plan->{is_copy} if $line =~ /\A(?:net0|onboot): /;
    my ($volume, $options) = $line =~ /\A(?:scsi[01]|ide2|efidisk0|unused0|rootfs|mp0): ([^,]+)(.*)\z/ or return 0;
    return $volume =~ m{\A(?:none|local:iso/here\.iso|\Q$storeid\E:vm-$plan->{id}-[\w-]+)\z}
        && $options =~ /\A(?:,(?!(?:file|volume|import-from|format)=)[\w-]+=[^,]*)*\z/a;
}

local $SIG{__WARN__} = sub { die @_ };
srand(1);
my %sources = map { $_->[0] => { storeid => $storeid, scfg => $scfg, name => "vm-$_->[1]-disk-0", owner => $_->[1] } }
    [scsi0 => 100], [scsi1 => 555];
my ($rounds, $planned) = ($ARGV[0] // 2000, 0);
for (1 .. $rounds) {
    my $config = "unprivileged: 1\nscsi0: x\n" . join('', map { line() } 0 .. rand(8));
    my $guest = { id => 100, type => pick(qw(qemu lxc)), config => $config, sources => \%sources };
    my $how = pick({ id => 100 }, { id => 200, is_twin => 1 }, { id => 999_999_000, is_copy => 1 });
    my $plan = eval { PmsApp::Backup::Plan->new($guest, %$how, takes => sub { 0 }) };
    die "$@$config" if !$plan && $@ =~ /\.p[lm] line /;
    next if !$plan;
    $planned++;
    $_->{volname} = $_->{disk}->{name} for @{ $plan->{disks} };
    die "the line '$_' comes from:\n$config" for grep { !is_safe($_, $plan) } split(/\n/, $plan->text);
    die "the container is privileged:\n$config" if $guest->{type} eq 'lxc' && $plan->text !~ /^unprivileged: 1$/m;
}
die "only $planned of $rounds configurations were accepted\n" if $planned < $rounds / 2;
