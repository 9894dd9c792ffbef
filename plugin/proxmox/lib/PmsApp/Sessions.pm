package PmsApp::Sessions;

# The sessions that this host's kernel has with pmsApp. open-iscsi ends them late in a shutdown, when an appliance has
# stopped already. A logout would then wait for an answer that never comes.

use strict;
use warnings;

use Fcntl qw(O_EXCL O_RDONLY);

our $root = ''; # tests have a directory with their own sys and dev

# end_idle logs out of all targets of pmsApp whose devices are not mounted or otherwise held. The records of open-iscsi
# stay as they are.
sub end_idle {
    for my $session (glob("$root/sys/class/iscsi_session/session*")) {
        open(my $fh, '<', "$session/targetname") or next;
        my $target = <$fh> // '';
        close($fh);
        next if index($target, 'iqn.2026-11.app.pmsapp:') != 0;
        next if grep { is_held($_) } map { m{/(\w+)$} } glob("$session/device/target*/*/block/*");
        my ($id) = $session =~ /(\d+)$/;
        print "Logging out of $target";
        system(qw(timeout 10 iscsiadm --mode session --sid), $id, '--logout');
    }
    return;
}

# is_held tells whether a block device is mounted, or is a part of LVM or multipath.
sub is_held {
    my ($name) = @_;
    return !sysopen(my $device, "$root/dev/$name", O_RDONLY | O_EXCL) && $!{EBUSY};
}

1;
