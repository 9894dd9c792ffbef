#!/usr/bin/perl
# Lets people reach their deleted files, and empties the recycle bins, for "pmsapp-people empty-bins".
# Arguments: ROOT DAYS PERCENT. PERCENT is empty if the bins have no size. Standard input has a line "ID KIB" for each
# quota, and one with the id 0 for the size of the volume.

use v5.36;
## no critic (ProhibitSubroutinePrototypes) These are signatures.

use List::Util qw(max);
use SambaACL qw(read_posix_acl write_posix_acl);
use SambaFiles qw(PEOPLE_GROUP get_attribute names_in open_in open_path path_in people printable);

use constant { MINUTE => 60, HOUR => 3600, DAY => 86400 };

my ($root, $days, $percent) = @ARGV;
my %people = people($root);
my %limits = map { split } readline *STDIN;
my $now = time;
my $has_failed = 0;

my $common = open_path("$root/common");
my $common_bins = $common && open_in($common, 'Recycle Bin');

# each_file calls a function with the folder, the path as a list, and the status of all that is no folder. It leaves
# the folders alone for which $may_enter returns false.
sub each_file ($folder, $may_enter, $visit, @path) {
    no warnings 'recursion';    ## no critic (ProhibitNoWarnings)

    for my $name (names_in($folder)) {
        my @status = lstat path_in($folder, $name) or next;
        if (!-d _) {
            $visit->($folder, [@path, $name], \@status);
            next;
        }

        my $inner = open_folder($folder, $name) // next;
        next if !$may_enter->($inner);

        each_file($inner, $may_enter, $visit, @path, $name);

        # Samba may be about to fill a new folder. One that has files stays in any case.
        rmdir path_in($folder, $name) if $now - $status[10] > HOUR;
    }

    return;
}

sub open_folder ($folder, @names) {
    for my $name (@names) {
        $folder = $folder && open_in($folder, $name);
        return if !$folder || !-d $folder;
    }

    return $folder;
}

# The folders that a deletion creates have no Windows ACL. One that has been dragged into a bin has one, and may hold
# files that the person could neither read nor delete.
sub is_made_by_deletion ($folder) {
    return get_attribute($folder, 'security.NTACL') eq '';
}

sub can_traverse ($person, $folder) {
    my ($user, $group) = (stat $folder)[4, 5];
    my $acl = read_posix_acl($folder);
    my $group_bits = $group == PEOPLE_GROUP ? $acl->{group} : undef;
    $group_bits |= $acl->{groups}{ +PEOPLE_GROUP } if exists $acl->{groups}{ +PEOPLE_GROUP };

    return 1 & ($user == $person ? $acl->{owner} : $acl->{users}{$person} // $group_bits // $acl->{others});
}

# is_shut_out tells whether a person is kept from a path in "common" by one of its folders that still exist.
sub is_shut_out ($person, @names) {
    my $folder = $common;

    for my $name (@names) {
        $folder = open_folder($folder, $name) // return 0;
        return 1 if !can_traverse($person, $folder);
    }

    return 0;
}

sub complain ($path, $problem) {
    warn 'Warning: ', printable(join '/', @$path), " $problem: $!\n";
    $has_failed = 1;

    return;
}

# create_as calls a function with a name, and then with Samba's names for further versions, until one is free.
sub create_as ($name, $create) {
    for (my $copy = 0; ; $copy++) {
        my $result = $create->($copy ? "Copy #$copy of $name" : $name);
        return $result if $result || !$!{EEXIST};
    }

    return;
}

sub make_folder ($parent, $name) {
    return open_folder($parent, $name) // (mkdir(path_in($parent, $name), oct 770) && open_folder($parent, $name));
}

sub joint_bin_name ($owner, $deleter) {
    return "$people{$owner} (deleted by $people{$deleter})";
}

# joint_bin returns the folder that only these two people can open. It passes its ACL on to the folders in it.
sub joint_bin ($owner, $deleter) {
    my $name = joint_bin_name($owner, $deleter);
    mkdir path_in($common_bins, $name), oct 700;
    my $bin = open_folder($common_bins, $name) // return;

    my $acl = { owner => 7, group => 0, others => 0, users => { $owner => 7, $deleter => 7 }, groups => {} };
    write_posix_acl($bin, $_, $acl) for qw(default access);

    return $bin;
}

# share_with_owner moves a file that only the person who has deleted it can reach. It waits a minute, so that somebody
# who notices the mistake at once finds the folder whole.
sub share_with_owner ($deleter, $folder, $path, $status) {
    my ($owner, $changed) = $status->@[4, 10];
    return if $owner == $deleter || !$people{$owner} || $now - $changed < MINUTE;

    my @folders = @$path;
    my $name = pop @folders;
    return if is_shut_out($owner, @folders);

    state %bins;
    my $place = $bins{"$owner $deleter"} //= eval { joint_bin($owner, $deleter) };
    for my $next (@folders) {
        $place &&= create_as($next, sub ($free) { make_folder($place, $free) });
    }

    # Unlike a rename, a link replaces no file.
    my $from = path_in($folder, $name);
    my $is_moved = $place && create_as($name, sub ($free) { link $from, path_in($place, $free) }) && unlink $from;
    complain($path, "cannot be moved to the bin of $people{$owner}") if !$is_moved;

    return;
}

sub share_with_owners () {
    my $homes = open_path("$root/homes");

    for my $deleter (keys %people) {
        my $is_own = sub ($folder) { (stat $folder)[4] == $deleter && is_made_by_deletion($folder) };

        # Everybody can reach the files at the top of this bin, as they could at the top of "common".
        my $bin = open_folder($common_bins, $people{$deleter});
        each_file($bin, $is_own, sub (@file) { share_with_owner($deleter, @file) if $file[1]->@* > 1 }) if $bin;

        # Release 0.8.0 had the bin of "common" in the home folders.
        my $former_bin = open_folder($homes, $people{$deleter}, 'Recycle Bin', 'common');
        each_file($former_bin, $is_own, sub (@file) { share_with_owner($deleter, @file) }) if $former_bin;
    }

    return;
}

sub each_deleted_file ($visit) {
    my $homes = open_path("$root/homes");
    my %is_person = map { $_ => 1 } values %people;

    for my $name (keys %is_person) {
        each_file(open_folder($homes, $name, 'Recycle Bin') // next, sub ($) { 1 }, $visit);
    }

    for my $name ($common_bins ? names_in($common_bins) : ()) {
        next if !$is_person{ $name =~ s/ \(deleted by \S+\)\z//r };
        each_file(open_folder($common_bins, $name) // next, \&is_made_by_deletion, $visit);
    }

    return;
}

sub read_list ($file) {
    open my $list, '<', $file or return '';
    my $text = join '', <$list>;
    close $list;

    return $text;
}

sub write_list ($file, $text) {
    open my $list, '>', "$file.new" or return 0;
    print {$list} $text;

    return close($list) && rename "$file.new", $file;
}

# deleted_files returns the files by their inodes. The days count from the ctime, which no client can set. But dragging
# a folder into a bin leaves the ctimes of its files alone, so a list says when each was first seen. If that is lost,
# files only stay longer.
sub deleted_files () {
    my $list_file = "$root/server/private/in-bins";
    my $list = read_list($list_file);
    my %first_seen = $list =~ /^(\d+) (\d+)\n/gm;

    my %files;
    each_deleted_file(sub ($, $, $status) {
        my ($inode, $owner, $changed, $blocks) = $status->@[1, 4, 10, 12];
        my $since = max($changed, $first_seen{$inode} // $now);
        $files{$inode} = { owner => $owner, changed => $changed, since => $since, kib => $blocks / 2 };
    });

    my $new_list = join '', map { "$_ $files{$_}{since}\n" } sort keys %files;
    if ($new_list ne $list && !write_list($list_file, $new_list)) {
        warn "Warning: files may stay longer in the recycle bins, because $list_file cannot be written: $!\n";
    }

    return \%files;
}

# mark_expired keeps each owner's newest files that fit. The last day's files always stay, however large they are.
sub mark_expired ($files) {
    my %used;

    for my $file (sort { $b->{since} <=> $a->{since} } values %$files) {
        my ($owner, $age) = ($file->{owner}, $now - $file->{since});
        my $size = $percent eq '' ? undef : ($limits{$owner} || $limits{0}) * $percent / 100;
        my $fits = !defined $size || ($used{$owner} // 0) + $file->{kib} <= $size;

        $file->{has_expired} = $days == 0 || $age >= $days * DAY || ($age >= DAY && !$fits);
        $used{$owner} += $file->{kib} if !$file->{has_expired};
    }

    return grep { $_->{has_expired} } values %$files;
}

share_with_owners() if $common_bins;

my $files = deleted_files();
if (mark_expired($files)) {
    each_deleted_file(sub ($folder, $path, $status) {
        my $file = $files->{ $status->[1] };
        return if !$file || !$file->{has_expired} || $file->{changed} != $status->[10];

        unlink path_in($folder, $path->[-1]) or complain($path, 'cannot be deleted');
    });
}

exit $has_failed;
