package PmsApp::Older;

# Reads the texts of nodes of release 0.2.0, whose errors have no reasons. This file can go when the plugin does not
# have to work with that release any more.

use strict;
use warnings;

# reason returns the reason that a newer node would have given for an error, or an empty text.
sub reason {
    my ($error) = @_;
    return ($error->{message} // '') =~ /the volume is not served/ ? 'not-served' : '';
}

# unknown_key returns the key of a request that an error says the node does not know, or an empty text.
sub unknown_key {
    my ($error) = @_;
    return ($error->{message} // '') =~ /unknown field "(\w+)"/ ? $1 : '';
}

1;
