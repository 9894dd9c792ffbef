package SambaFiles;

# Reaches the file server's files through open folders. People may rename folders while root works in them, so a whole
# path could come to lead through a symbolic link.

use v5.36;
## no critic (ProhibitSubroutinePrototypes) These are signatures.

use Config;
use Exporter 'import';
use Fcntl qw(O_NOFOLLOW O_NONBLOCK O_RDONLY);

our @EXPORT_OK = qw(PEOPLE_GROUP get_attribute names_in open_in open_path path_in people printable set_attribute);

use constant PEOPLE_GROUP => 70000;

sub path_in ($folder, $name) {
    return '/proc/self/fd/' . fileno($folder) . "/$name";
}

# open_path returns nothing if the last name of the path is missing, or is a symbolic link.
sub open_path ($path) {
    my $handle;
    return $handle if sysopen $handle, $path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK;
    return if $!{ENOENT} || $!{ELOOP};

    die "it cannot be opened: $!\n";
}

# open_in opens only files and folders.
sub open_in ($folder, $name) {
    my $path = path_in($folder, $name);
    lstat $path or return;
    return if !-f _ && !-d _;

    return open_path($path);
}

sub names_in ($folder) {
    opendir my $listing, path_in($folder, '.') or die "a folder cannot be listed: $!\n";
    my @names = sort grep { $_ ne '.' && $_ ne '..' } readdir $listing;

    return @names;
}

# people returns the names of all who were ever added, by their user ids.
sub people ($root) {
    open my $table, '<', "$root/server/passwd" or die "the accounts cannot be read: $!\n";
    my @accounts = map { [split /:/] } <$table>;
    close $table;

    return map { $_->[2] => $_->[0] } grep { $_->[2] > PEOPLE_GROUP } @accounts;
}

# printable keeps a file's name from controlling the terminal.
sub printable ($path) {
    return $path =~ s/[\x00-\x1f\x7f]|\xc2[\x80-\x9f]/?/gr;
}

# Debian's basic Perl has no module for extended attributes, so these are Linux' numbers of the system calls.
sub system_call ($name) {
    state %numbers = (
        x86_64  => { fsetxattr => 190, fgetxattr => 193, fremovexattr => 199 },
        aarch64 => { fsetxattr => 7,   fgetxattr => 10,  fremovexattr => 16 },
    );
    my ($processor) = split /-/, $Config{archname};

    return $numbers{$processor}{$name} // die "only guests for amd64 and arm64 are supported\n";
}

# get_attribute returns an empty text if the attribute is missing.
sub get_attribute ($handle, $name) {
    my $value = "\0" x 65536;
    my $length = syscall system_call('fgetxattr'), fileno $handle, $name, $value, length $value;
    return substr $value, 0, $length if $length >= 0;
    return '' if $!{ENODATA};

    die "$name cannot be read: $!\n";
}

# set_attribute removes the attribute if the value is empty.
sub set_attribute ($handle, $name, $value) {
    my $result =
        $value eq ''
        ? syscall(system_call('fremovexattr'), fileno $handle, $name)
        : syscall(system_call('fsetxattr'), fileno $handle, $name, $value, length $value, 0);
    die "$name cannot be changed: $!\n" if $result < 0 && !$!{ENODATA};

    return;
}

1;
