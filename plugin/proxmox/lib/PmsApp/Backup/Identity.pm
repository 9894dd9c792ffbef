package PmsApp::Backup::Identity;

# Proxmox' rules for the identity of a guest, which is the `uid` and the time of registration `rtime` in the line `meta`
# of its configuration. plugin/proxmox/guests/DESIGN.md has the rules.

use strict;
use warnings;

use List::Util qw(any);
use POSIX ();
use Time::HiRes ();

use PVE::Cluster;

use PmsApp::Client;
use PmsApp::Deadline;
use PmsApp::GuestFile;

# The first version of pve-manager that knows identities.
use constant FIRST_VERSION => v9.2.33;

my @ALPHABET = ('a' .. 'z', 2 .. 7);
my %FORMS = (uid => qr/\A[a-z2-7]{20}\z/, rtime => qr/\A[0-9]{1,15}\z/, ctime => qr/\A[0-9]{1,11}\z/);

# members returns the members of the value of `meta` as a hash. Like Proxmox, it ignores an invalid one.
sub members {
    my ($meta) = @_;
    my %members = map { /\A([^=]+)=(.*)\z/ } split(/,/, $meta // '');
    delete @members{ grep { ($members{$_} // '') !~ $FORMS{$_} } keys %FORMS };
    return \%members;
}

# of returns the members of `meta` in a configuration.
sub of {
    my ($text) = @_;
    return members(PmsApp::GuestFile::by_key($text)->{meta});
}

sub value {
    my ($members) = @_;
    return join(',', map { "$_=$members->{$_}" } sort keys %$members);
}

# comparable returns what the value of `meta` says about how a guest runs. Each site has its own identities.
sub comparable {
    my ($meta) = @_;
    my $members = members($meta);
    delete @$members{ keys %FORMS };
    return value($members);
}

# mismatch names both guests if the guest of a backup is known to be another one than $file, and returns '' otherwise.
# Without two uids, the times of creation tell.
sub mismatch {
    my ($file, $guest) = @_;
    my ($text, $config) = ($file->text, $guest->{config});
    my ($here, $there) = (of($text), of($config));

    my ($key) = grep { defined($here->{$_}) && defined($there->{$_}) } qw(uid ctime);
    if (!$key) {
        return '' if ($here->{ctime} // 0) <= $guest->{backup_time};
        return sprintf('its number belongs to another guest now (%s), which is newer than the backup',
            describe($text, 'ctime'));
    }
    return '' if $here->{$key} eq $there->{$key};

    return sprintf('its number belongs to another guest now (%s) than in the backup (%s)', describe($text, $key),
        describe($config, $key));
}

sub describe {
    my ($text, $key) = @_;
    my ($settings, $value) = (PmsApp::GuestFile::by_key($text), of($text)->{$key});
    my $mark = $key eq 'uid' ? "uid $value" : POSIX::strftime('created %Y-%m-%d %H:%M:%S UTC', gmtime($value));
    return join(', ', $settings->{name} // $settings->{hostname} // (), $mark);
}

# save writes the configuration of a restored guest, which has no sections. The guest keeps the identity that it has.
# Otherwise it gets the uid of the backup, unless another guest has that. The caller holds the guest's lock.
sub save {
    my ($file, $text) = @_;
    my ($own, $uid) = (of($file->text), of($text)->{uid});
    return save_with($file, $text, @$own{qw(uid rtime)}) if $own->{uid};
    return save_new($file, $text) if !$uid;

    # Proxmox' own restores and migrations take a uid under this lock, too.
    PVE::Cluster::cfs_lock_domain('guest-identity', undef, sub {
        save_with($file, $text, is_in_use($uid) ? new_uid() : $uid);
        return 1;
    }) or die $@;
    return;
}

sub is_in_use {
    my ($uid) = @_;
    PVE::Cluster::cfs_update();
    my $places = PmsApp::GuestFile::places();
    my @texts = map { PmsApp::GuestFile->in_place($places->{$_}, $_)->text } keys %$places;
    return any { index($_, $uid) >= 0 && (of($_)->{uid} // '') eq $uid } @texts;
}

# save_new is `save` with a new identity.
sub save_new {
    my ($file, $text) = @_;
    return save_with($file, $text, new_uid());
}

sub new_uid {
    my @bytes = unpack('C20', pack('H*', PmsApp::Client::new_key() . PmsApp::Client::new_key()));
    return join('', map { $ALPHABET[$_ % @ALPHABET] } @bytes);
}

# save_with is `save` with this identity, which by default is registered now. An older Proxmox gets none, because it
# would drop the whole line, and with it the version of QEMU that has made the guest.
sub save_with {
    my ($file, $text, $uid, $rtime) = @_;
    my $members = { %{ of($text) }, uid => $uid, rtime => $rtime // int(1000 * Time::HiRes::time()) };

    if (is_older_proxmox()) {
        delete @$members{qw(uid rtime)};
        $members = {} if $file->{type} eq 'lxc'; # Its containers have no such line.
    }

    my $line = %$members ? 'meta: ' . value($members) . "\n" : '';
    return $file->replace(($text =~ s/^meta:.*\n//mgr) . $line);
}

# is_older_proxmox tells whether this host is known to lack identities.
sub is_older_proxmox {
    my $version = '';
    PmsApp::Deadline::attempt(sub {
        require PVE::pvecfg;
        $version = PVE::pvecfg::version();
    });

    my @numbers = $version =~ /\A(\d+)\.(\d+)\.(\d+)/ or return 0;
    return pack('W*', @numbers) lt FIRST_VERSION;
}

1;
