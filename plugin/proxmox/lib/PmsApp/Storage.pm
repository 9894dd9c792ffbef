package PmsApp::Storage;

# The methods of the plugin that concern a storage as a whole, and those that only read about its disks.

use strict;
use warnings;

use JSON ();

use PmsApp::Access;
use PmsApp::Backup::Overlay;
use PmsApp::Class;
use PmsApp::Client;
use PmsApp::Configs;
use PmsApp::Deadline;
use PmsApp::Disk;
use PmsApp::Freeze::Poll;
use PmsApp::Guests;
use PmsApp::Home;
use PmsApp::Prefix;
use PmsApp::Token;

sub on_add_hook {
    my ($class, $storeid, $scfg, %sensitive) = @_;
    PmsApp::Token::forget($storeid); # that of an earlier storage with this name
    my $token = $sensitive{'pmsapp-token'}
        // die '--pmsapp-token is missing: ' . PmsApp::Token::command($storeid, $scfg) . " makes one\n";
    PmsApp::Token::keep($storeid, $scfg, $token);
    PmsApp::Class::check($storeid, $scfg);
    my $disks = @{ list_images($class, $storeid, $scfg) };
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
    my %new = (%$scfg, %$update);
    delete @new{ @{ $delete // [] } };
    PmsApp::Token::try_server($storeid, \%new)
        if $new{server} ne $scfg->{server} && !exists($sensitive->{'pmsapp-token'});
    on_update_hook($class, $storeid, { %$scfg, %$update }, %$sensitive);
    PmsApp::Class::check($storeid, \%new) if grep { exists($update->{$_}) } qw(pmsapp-class pmsapp-replicas);
    return;
}

sub on_delete_hook {
    my ($class, $storeid, $scfg) = @_;
    PmsApp::Token::forget($storeid);
    return;
}

sub status {
    my ($class, $storeid, $scfg, $cache) = @_;
    my $space = PmsApp::Class::capacity($storeid, $scfg, patience => 0);
    PmsApp::Access::refresh_quietly($storeid, $scfg);
    PmsApp::Home::refresh(PmsApp::Disk::client_of($storeid, $scfg), $scfg, PmsApp::Disk::common_portal($scfg));
    PmsApp::Guests::refresh($storeid, $scfg);
    PmsApp::Configs::refresh($storeid, $scfg);
    PmsApp::Freeze::Poll::look($storeid, $scfg);
    PmsApp::Backup::Overlay::keep_going();
    return ($space->{size}, $space->{free}, $space->{size} - $space->{free}, 1);
}

sub get_identity {
    my ($class, $storeid, $scfg) = @_;
    return PmsApp::Disk::client_of($storeid, $scfg)->call('GET', '/v1/capacity')->{cluster};
}

sub list_images {
    my ($class, $storeid, $scfg, $vmid, $vollist, $cache) = @_;
    my (undef, $prefix) = PmsApp::Token::of($storeid);
    my $all = $cache->{pmsapp}->{$storeid} //=
        PmsApp::Disk::client_of($storeid, $scfg)->call('GET', '/v1/volumes?prefix=' . PmsApp::Client::segment($prefix));
    my @images;
    for my $v (@$all) {
        next if $v->{share};
        my ($name, $owner) = PmsApp::Prefix::disk($prefix, $v->{name}) or next;
        my $parent = parent($prefix, $v);
        my $volid = "$storeid:" . template_of($parent) . $name;
        next if $vollist ? !grep({ $_ eq $volid } @$vollist) : defined($vmid) && $owner != $vmid;
        push @images, {
            volid => $volid,
            format => PmsApp::Disk::format_of($name),
            vmid => int($owner),
            size => size_of($name, $v),
            used => $v->{used},
            defined($parent) ? (parent => $parent) : (),
        };
    }
    return \@images;
}

# size_of returns the size of a disk as its guest sees it.
sub size_of {
    my ($name, $v) = @_;
    return int((PmsApp::Disk::is_overlay($name) && PmsApp::Backup::Overlay::source($v) || $v)->{size});
}

# parent is the snapshot whose data a disk shares, such as base-100-disk-0@__base__, or undef if it shares none.
sub parent {
    my ($prefix, $v) = @_;
    my ($name) = $v->{source} ? PmsApp::Prefix::disk($prefix, $v->{source}->{volume}) : ();
    return defined($name) ? "$name\@$v->{source}->{snapshot}" : undef;
}

# template_of is the first part of a linked clone's name, such as base-100-disk-0/, and '' for other disks. By it
# Proxmox knows that the template is in use, and refuses to delete it.
sub template_of {
    my ($parent) = @_;
    return ($parent // '') =~ /^(base-.*)\@\Q${\PmsApp::Disk::BASE}\E$/ ? "$1/" : '';
}

# volume_size_info keeps the limit that Proxmox passes. A guest with a cloud-init or EFI disk starts only if it gets an
# answer. So if the token is not valid any more, the disk itself is asked.
sub volume_size_info {
    my ($class, $scfg, $storeid, $volname, $timeout) = @_;
    my $disk = PmsApp::Disk->new($storeid, $scfg, $volname);
    my $v = PmsApp::Deadline::within($timeout || PmsApp::Deadline::FOR_EVER, sub {
        my ($volume, $refusal) = $disk->{client}->ask('GET', $disk->url);
        return $volume if $volume;
        die $refusal->{text} if $refusal->{status} != 401;
        my $error = PmsApp::Deadline::attempt(sub { $volume = { size => measure($disk) } });
        die $refusal->{text} if $error;
        return $volume;
    });
    my ($size) = size_of($volname, $v) =~ /^(\d+)$/;
    return wantarray ? ($size, PmsApp::Disk::format_of($volname), $v->{used} // 0, parent($disk->{prefix}, $v)) : $size;
}

# measure logs in to a disk, and returns its size.
sub measure {
    my ($disk) = @_;
    my $image = 'json:' . JSON->new->canonical->encode({ driver => 'raw', file => $disk->blockdev });
    return JSON->new->decode(PmsApp::Deadline::run('qemu-img', 'info', '--output=json', $image))->{'virtual-size'};
}

sub get_volume_attribute {
    my ($class, $scfg, $storeid, $volname, $attribute) = @_;
    return if $attribute ne 'notes' && $attribute ne 'protected';
    my $v = PmsApp::Disk->new($storeid, $scfg, $volname)->get;
    return $attribute eq 'notes' ? $v->{note} // '' : ($v->{labels}->{protected} // '') eq 'yes' ? 1 : 0;
}

1;
