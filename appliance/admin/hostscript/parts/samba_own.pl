#!/usr/bin/perl
# Gives a tree to a new owner, for "pmsapp-people own". The owner 0 stands for "common".
# Arguments: ROOT SHARE PATH OWNER FORMER RESET. PATH is relative to the share's folder, and FORMER may be empty.

use v5.36;
## no critic (ProhibitSubroutinePrototypes) These are signatures.

use List::Util qw(any);
use SambaACL qw(ALLOW AUTO_INHERITED EXECUTE FULL INHERITED INHERIT_ONLY PROTECTED READ READ_DATA WRITE_DATA
    allow_entry inherited_entries read_posix_acl read_windows_acl sid write_posix_acl write_windows_acl);
use SambaFiles qw(PEOPLE_GROUP get_attribute names_in open_in open_path people printable set_attribute);

my ($root, $share, $start, $owner, $former, $wants_reset) = @ARGV;
my $is_common = $share eq "$root/common";
my %people = people($root);
my %sid_of = windows_ids();
my %id_of = ((map { sid("S-1-22-1-$_") => $_ } keys %people), reverse %sid_of);
my $people_sid = sid('S-1-22-2-' . PEOPLE_GROUP);

my ($taken, @restricted, %unfinished_links) = (0);
my $present_path = $share;

sub windows_ids () {
    my %sids = map { $_ => sid("S-1-22-1-$_") } 0, keys %people;
    my %id_by_name = reverse %people;

    open my $pdbedit, '-|', qw(pdbedit --list --verbose) or die "pdbedit cannot be run: $!\n";
    my $accounts = join '', <$pdbedit>;
    close $pdbedit or die "pdbedit cannot list the accounts\n";

    while ($accounts =~ /^Unix username: +(\S+)\n.*?^User SID: +(\S+)\n/gms) {
        $sids{ $id_by_name{$1} } = sid($2) if $id_by_name{$1};
    }

    return %sids;
}

# These are Everyone, Authenticated Users, Users, our group, and any server's Domain Users.
sub is_everybody ($sid) {
    state %known = map { sid($_) => 1 } qw(S-1-1-0 S-1-5-11 S-1-5-32-545);

    return $known{$sid} || $sid eq $people_sid || (length $sid == 28 && unpack('x24 V', $sid) == 513);
}

# own_acl returns the Windows ACL of a file, unless that comes from another server, or a copy has since replaced the
# file's owner.
sub own_acl ($handle) {
    my ($user, $group) = (stat $handle)[4, 5];
    return if !$people{$user} && ($user != 0 || $group != PEOPLE_GROUP);

    my $acl = read_windows_acl($handle) // return;
    my $id = $id_of{ $acl->{owner} } // return;

    return $id != 0 || $acl->{group} eq $people_sid ? $acl : ();
}

# is_open tells whether nobody is kept from reading a file that has no ACL of this server.
sub is_open ($handle) {
    my $posix = read_posix_acl($handle);
    my $group_bits = (stat $handle)[5] == PEOPLE_GROUP ? $posix->{group} : $posix->{others};
    my $needed = -d $handle ? 5 : 4;
    return 0 if any { ($_ & $needed) != $needed } $group_bits, values $posix->{users}->%*, values $posix->{groups}->%*;

    my $acl = read_windows_acl($handle) // return 1;
    my @entries = grep { $_->{mask} & READ_DATA && !($_->{flags} & INHERIT_ONLY) } $acl->{entries}->@*;
    return 0 if any { $_->{type} != ALLOW } @entries;

    return any { is_everybody($_->{sid}) } @entries;
}

sub new_acl ($control, $entries) {
    return { control => $control, owner => $sid_of{$owner}, group => $people_sid, entries => $entries };
}

sub inheriting_acl ($parent, $is_folder) {
    return new_acl(AUTO_INHERITED, inherited_entries($parent, $sid_of{$owner}, $is_folder));
}

# restricted_acl admits the new owner, and gives our people the rights that Samba has derived from the POSIX ACL.
sub restricted_acl ($handle) {
    my $posix = read_posix_acl($handle);
    my %masks = map { $_ => $posix->{users}{$_} & 2 ? FULL : READ }
        grep { $people{$_} && $posix->{users}{$_} & 4 } keys $posix->{users}->%*;

    my $user = (stat $handle)[4];
    $masks{$user} = FULL if $people{$user};
    $masks{$owner} = FULL;

    return new_acl(AUTO_INHERITED | PROTECTED,
        [map { allow_entry($sid_of{$_}, $masks{$_}, -d $handle) } sort keys %masks]);
}

# posix_acl_for lets Linux allow what the entries of a Windows ACL allow. Samba itself applies those that deny.
sub posix_acl_for ($acl) {
    my %posix = (owner => 7, group => 0, others => 0, users => {}, groups => {});

    for my $entry (grep { $_->{type} == ALLOW && !($_->{flags} & INHERIT_ONLY) } $acl->{entries}->@*) {
        my $mask = $entry->{mask};
        my $bits = ($mask & READ_DATA ? 4 : 0) | ($mask & WRITE_DATA ? 2 : 0) | ($mask & EXECUTE ? 1 : 0);
        my $id = $id_of{ $entry->{sid} };

        $posix{group} |= $bits if is_everybody($entry->{sid});
        $posix{users}{$id} |= $bits if $id && $id != $owner;
    }

    $_ |= $posix{group} for values $posix{users}->%*;

    return \%posix;
}

# kept_acls returns both ACLs of a file with all their entries, and with full control for a person who gets the file.
sub kept_acls ($handle, $acl) {
    my $posix = read_posix_acl($handle);
    my $user = (stat $handle)[4];
    $posix->{users}{$user} = $posix->{owner} if $people{$user};
    $posix->{owner} = 7;

    my @own = grep { !($_->{flags} & INHERITED) } $acl->{entries}->@*;
    my @inherited = grep { $_->{flags} & INHERITED } $acl->{entries}->@*;
    if ($owner != 0) {
        @own = grep { $_->{sid} ne $sid_of{$owner} } @own;
        push @own, allow_entry($sid_of{$owner}, FULL, -d $handle);
    }

    return new_acl($acl->{control}, [@own, @inherited]), $posix;
}

# The file is root's while its Windows ACL is written, because a full quota would refuse that.
sub store ($handle, $acl, $posix) {
    my $mode = (stat $handle)[2];
    my $is_read_only = -f $handle && !($mode & oct 222) && get_attribute($handle, 'user.DOSATTRIB') eq '';

    chmod $mode & oct 777, $handle or die "its mode cannot be changed: $!\n" if $mode & oct 5000;
    write_posix_acl($handle, 'access', $posix);
    chown 0, PEOPLE_GROUP, $handle or die "its owner cannot be changed: $!\n";

    set_attribute($handle, 'user.DOSATTRIB', "0x21\0") if $is_read_only;
    write_windows_acl($handle, $acl);
    chown $owner, PEOPLE_GROUP, $handle or die "its owner cannot be changed: $!\n";

    return;
}

sub take ($handle, $parent) {
    my $acl = $wants_reset ? undef : own_acl($handle);
    if ($acl) {
        return if (stat $handle)[4] == $owner;

        $taken++;
        return store($handle, kept_acls($handle, $acl));
    }

    if ($wants_reset || !$is_common || is_open($handle)) {
        $acl = inheriting_acl($parent, -d $handle);
    } else {
        $acl = restricted_acl($handle);
        push @restricted, $present_path if !@restricted || index($present_path, "$restricted[-1]/") != 0;
    }

    set_attribute($handle, 'system.posix_acl_default', '') if -d $handle;
    $taken++;

    return store($handle, $acl, posix_acl_for($acl));
}

# All of "common" is never taken from its owners at once, because nobody could give the files back.
sub is_wanted ($handle) {
    my $user = (stat $handle)[4];
    return $user == $former if $former ne '';
    return 1 if !$is_common || $start ne '';

    return !own_acl($handle);
}

# A file with hard links is taken at its last name, and so never if it has a name outside of the tree.
sub has_further_names ($handle) {
    my ($inode, $links) = (stat $handle)[1, 3];
    return 0 if -d $handle || $links == 1;

    my $left = ($unfinished_links{$inode} // $links) - 1;
    $unfinished_links{$inode} = $left;
    delete $unfinished_links{$inode} if !$left;

    return $left;
}

# walk goes along the names of the way, and then takes all that is there.
sub walk ($folder, $path, $acl, @way) {
    no warnings 'recursion';    ## no critic (ProhibitNoWarnings)
    my ($next, @rest) = @way;

    for my $name ($next // names_in($folder)) {
        $present_path = "$path/$name";
        next if $present_path eq "$root/common/Recycle Bin";

        my $handle = open_in($folder, $name) // next;
        next if (stat $handle)[0] != (stat $folder)[0];

        take($handle, $acl) if !@rest && is_wanted($handle) && !has_further_names($handle);
        walk($handle, "$path/$name", own_acl($handle) // inheriting_acl($acl, 1), @rest) if -d $handle;
    }

    return;
}

sub report () {
    say "Files and folders that were handed over: $taken";
    say 'Files that were left alone, because they have a hard link elsewhere: ', scalar keys %unfinished_links
        if %unfinished_links;
    return if !@restricted;

    say 'Not everybody could read these, so they stay restricted. Give each to a person, or open it with --reset:';
    say '  ', printable($_) for @restricted;

    return;
}

my $is_done = eval {
    my $top = open_path($share) // die "it is missing\n";
    my $acl = $is_common ? read_windows_acl($top) : new_acl(0, [allow_entry($sid_of{$owner}, FULL, 1)]);
    walk($top, $share, $acl // die("it has no Windows ACL\n"), split m{/}, $start);

    1;
};

my $error = $@;
report();
my $advice = 'The command can be repeated for ' . printable("$share/$start");
die 'Error: ', printable($present_path), ": $error", "$advice\n" if !$is_done;
