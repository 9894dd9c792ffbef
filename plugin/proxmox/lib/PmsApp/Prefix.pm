package PmsApp::Prefix;

# The prefix of a storage's volumes, and the command that makes a token for it. The cluster's page has the same rules
# (appliance/web/page/proxmox_names.js), and systemtest/proxmox/testdata/prefixes.json has examples for both.

use strict;
use warnings;

use List::Util qw(any);

# pmsApp allows prefixes of this length.
use constant LONGEST => 40;

# disk returns the name in Proxmox of a volume, and its guest's number. It returns nothing for a volume that is no disk
# of the storage with this prefix.
sub disk {
    my ($prefix, $volume) = @_;
    my @disk = $volume =~ /^\Q$prefix\E((?:vm|base)-(\d+)-[\w.-]+)$/a;
    return @disk;
}

# overlap tells whether one prefix begins with the other, so that its token reaches the other's volumes. The cluster
# makes no such token. pmsApp does not tell capitals from small letters in the names of volumes.
sub overlap {
    my (@prefixes) = @_;
    my ($short, $long) = sort { length($a) <=> length($b) } map { lc } @prefixes;
    return index($long, $short) == 0 ? 1 : 0;
}

# choose returns the prefix for a storage: its name and a hyphen, unless that is too long, or overlaps one of @taken.
sub choose {
    my ($storeid, @taken) = @_;
    for my $before ('', map { ("s$_-", "$_-") } 2 .. 99) {
        my $stem = "$before$storeid";
        $stem = substr($stem, 0, LONGEST - 10) . '-' . digest($storeid) if length($stem) >= LONGEST;
        return "$stem-" if !any { overlap("$stem-", $_) } @taken;
    }
    die "the prefixes of the other storages leave none for '$storeid'\n";
}

# digest returns eight hexadecimal digits that stand for a text.
sub digest {
    my ($text) = @_;
    my $sum = 0;
    $sum = ($sum * 131 + $_) % 4_294_967_291 for unpack('C*', $text);
    return sprintf('%08x', $sum);
}

# command returns the command that makes a token for a prefix. Tokens have no _ or . in their names. If the admin has
# made the token $refused already, the usual name is probably taken, so the new one gets a name of its own.
sub command {
    my ($prefix, $refused) = @_;
    my $name = $prefix =~ s/[_.]+/-/gr =~ s/^-+|-+$//gr;
    $name .= '-' . digest($refused) if defined($refused);
    return "pmsapp token add $name --role plugin --prefix $prefix";
}

1;
