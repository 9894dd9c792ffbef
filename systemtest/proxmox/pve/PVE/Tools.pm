package PVE::Tools;

# A stand-in for the functions of Proxmox's module that the plugin uses. Files of /etc are below $ENV{PVE_ROOT}.

use strict;
use warnings;

use Exporter qw(import);
use POSIX ();

our @EXPORT_OK = qw(file_get_contents file_set_contents run_command);

my ($root) = $ENV{PVE_ROOT} =~ /^(.*)$/;
sub at { return $_[0] =~ m!^/etc/! ? "$root$_[0]" : $_[0] }

# Perl's own functions for files reach the same /etc, in all modules that are loaded after this one.
{
    no warnings 'once';
    *CORE::GLOBAL::mkdir = sub { return CORE::mkdir(at($_[0]), $_[1] // oct(777)) };
    *CORE::GLOBAL::unlink = sub { return CORE::unlink(map { at($_) } @_) };
}

sub file_get_contents {
    my ($file, $max) = @_;
    open(my $fh, '<', at($file)) or die "can't open '$file' - $!\n";
    local $/;
    return scalar(<$fh>);
}

sub file_set_contents {
    my ($file, $data, $perm) = @_;
    open(my $fh, '>', at($file)) or die "unable to open file '$file' - $!\n";
    chmod($perm // 0644, $fh);
    print {$fh} $data or die "writing '$file' - $!\n";
    close($fh) or die "closing '$file' failed - $!\n";
}

# run_command knows the options input and output, each with a duplicated file as in '>&5'. Other output is dropped.
sub run_command {
    my ($cmd, %param) = @_;
    my @unknown = grep { !/^(?:input|output|outfunc|errmsg)$/ } keys %param;
    die "the stand-in has no option @unknown\n" if @unknown;
    my $pid = fork() // die "fork failed - $!\n";
    if (!$pid) {
        eval {
            open(STDIN, $param{input}) or die "$!\n" if $param{input};
            open(STDOUT, $param{output} // '>/dev/null') or die "$!\n";
            exec(@$cmd);
        };
        print STDERR "unable to execute '$cmd->[0]' - $! $@\n";
        POSIX::_exit(127);
    }
    waitpid($pid, 0);
    die "command '@$cmd' failed: exit code " . ($? >> 8) . "\n" if $?;
    return 0;
}

1;
