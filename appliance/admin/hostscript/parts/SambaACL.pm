package SambaACL;

# Reads and writes the two ACLs of a file. Samba checks the Windows ACL, and Linux then checks the POSIX ACL.
#
# A Windows ACL is a hash with the security descriptor's control, owner, group and entries (MS-DTYP 2.4.6). An entry has
# a type, flags, a mask and a SID. SIDs stay in their binary form. A POSIX ACL is a hash with the permission bits of the
# owner, the group and the others, and with those of further users and groups by their ids.

use v5.36;
## no critic (ProhibitSubroutinePrototypes) These are signatures.

use Exporter 'import';
use SambaFiles qw(get_attribute set_attribute);

use constant {
    ALLOW => 0,

    FOR_FILES    => 0x01,
    FOR_FOLDERS  => 0x02,
    NO_PROPAGATE => 0x04,
    INHERIT_ONLY => 0x08,
    INHERITED    => 0x10,

    READ_DATA  => 0x000001,
    WRITE_DATA => 0x000006,
    EXECUTE    => 0x000020,
    READ       => 0x1200a9,
    FULL       => 0x1f01ff,

    AUTO_INHERITED => 0x0400,
    PROTECTED      => 0x1000,
};

our @EXPORT_OK = qw(ALLOW AUTO_INHERITED EXECUTE FULL INHERITED INHERIT_ONLY PROTECTED READ READ_DATA WRITE_DATA
    allow_entry inherited_entries read_posix_acl read_windows_acl sid write_posix_acl write_windows_acl);

# These are the tags of Linux' attribute (linux/posix_acl.h).
use constant { OWNER => 1, USER => 2, OWNING_GROUP => 4, GROUP => 8, MASK => 16, OTHERS => 32, NO_ID => 0xffffffff };

sub sid ($text) {
    my (undef, $revision, $authority, @parts) = split /-/, $text;

    return pack 'C C x2 N V*', $revision, scalar @parts, $authority, @parts;
}

sub sid_at ($bytes, $offset) {
    return '' if !$offset;

    return substr $bytes, $offset, 8 + 4 * unpack('x C', substr $bytes, $offset);
}

# allow_entry returns an entry that a folder passes on to all that is below it.
sub allow_entry ($sid, $mask, $is_folder) {
    return { type => ALLOW, flags => $is_folder ? FOR_FILES | FOR_FOLDERS : 0, mask => $mask, sid => $sid };
}

# Each version of Samba's attribute has other fields before the descriptor (librpc/idl/xattr.idl). The offsets in the
# descriptor count from the start of the attribute.
sub read_windows_acl ($handle) {
    my $bytes = get_attribute($handle, 'security.NTACL');
    return if $bytes eq '';

    my %before = (1 => 'x8', 2 => 'x28', 3 => 'x80', 4 => 'x78 Z* x!4 x72');
    my $layout = $before{ unpack 'v', $bytes } // die "its Windows ACL has an unknown format\n";
    my ($control, $owner, $group, $offset) = (unpack "$layout x2 v V V x4 V", $bytes)[-4 .. -1];
    return if !$offset;

    my $count = unpack 'x4 v', substr $bytes, $offset;
    $offset += 8;

    my @entries;
    for (1 .. $count) {
        my ($type, $flags, $size, $mask) = unpack 'C C v V', substr $bytes, $offset;
        push @entries, { type => $type, flags => $flags, mask => $mask, sid => substr $bytes, $offset + 8, $size - 8 };
        $offset += $size;
    }

    return { control => $control, owner => sid_at($bytes, $owner), group => sid_at($bytes, $group),
        entries => \@entries };
}

# Version 1 is the one that needs no checksum of the POSIX ACL.
sub write_windows_acl ($handle, $acl) {
    my $self_relative_with_dacl = 0x8004;
    my $control = $self_relative_with_dacl | ($acl->{control} & (AUTO_INHERITED | PROTECTED));

    my $owner_at = 28;
    my $group_at = $owner_at + length $acl->{owner};
    my $list_at = $group_at + length $acl->{group};
    my $header = pack 'v v V v v V4', 1, 1, 0x20000, 1, $control, $owner_at, $group_at, 0, $list_at;

    my @entries = map { pack 'C C v V a*', $_->{type}, $_->{flags}, 8 + length $_->{sid}, $_->{mask}, $_->{sid} }
        $acl->{entries}->@*;
    my $list = join '', @entries;
    $list = pack('v v V', 2, 8 + length $list, scalar @entries) . $list;

    return set_attribute($handle, 'security.NTACL', $header . $acl->{owner} . $acl->{group} . $list);
}

# inherited_entries returns what a new file or folder of this owner gets from its parent (MS-DTYP 2.5.3.4).
sub inherited_entries ($parent, $owner, $is_folder) {
    state $creator = sid('S-1-3-0');
    my @entries;

    for my $entry ($parent->{entries}->@*) {
        my $applies = $entry->{flags} & ($is_folder ? FOR_FOLDERS : FOR_FILES);
        my $onward = $is_folder && !($entry->{flags} & NO_PROPAGATE) ? $entry->{flags} & (FOR_FILES | FOR_FOLDERS) : 0;

        if ($applies && $entry->{sid} ne $creator) {
            push @entries, { %$entry, flags => INHERITED | $onward };
            next;
        }

        push @entries, { %$entry, flags => INHERITED, sid => $owner } if $applies;
        push @entries, { %$entry, flags => INHERITED | INHERIT_ONLY | $onward } if $onward;
    }

    return \@entries;
}

# read_posix_acl returns the permissions that are in effect, after the ACL's mask.
sub read_posix_acl ($handle) {
    my $mode = (stat $handle)[2];
    my $mask = ($mode >> 3) & 7;
    my %acl = (owner => ($mode >> 6) & 7, group => $mask, others => $mode & 7, users => {}, groups => {});

    my $bytes = get_attribute($handle, 'system.posix_acl_access');
    my @fields = $bytes eq '' ? () : unpack 'x4 (v v V)*', $bytes;
    while (my ($tag, $bits, $id) = splice @fields, 0, 3) {
        $acl{group} = $bits & $mask if $tag == OWNING_GROUP;
        $acl{users}{$id} = $bits & $mask if $tag == USER;
        $acl{groups}{$id} = $bits & $mask if $tag == GROUP;
    }

    return \%acl;
}

# The kind is "access", or "default" for what a folder passes on.
sub write_posix_acl ($handle, $kind, $acl) {
    my @users = map { (USER, $acl->{users}{$_}, $_) } sort { $a <=> $b } keys $acl->{users}->%*;
    my @groups = map { (GROUP, $acl->{groups}{$_}, $_) } sort { $a <=> $b } keys $acl->{groups}->%*;
    my @mask = @users || @groups ? (MASK, 7, NO_ID) : ();
    my @fields = (OWNER, $acl->{owner}, NO_ID, @users, OWNING_GROUP, $acl->{group}, NO_ID, @groups, @mask,
        OTHERS, $acl->{others}, NO_ID);

    return set_attribute($handle, "system.posix_acl_$kind", pack 'V (v v V)*', 2, @fields);
}

1;
