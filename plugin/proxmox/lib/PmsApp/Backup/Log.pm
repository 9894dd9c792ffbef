package PmsApp::Backup::Log;

# What pmsapp-guests prints and asks. Texts from a backup must not control the terminal.

use strict;
use warnings;

use POSIX ();

# plain makes a text one line of printable characters.
sub plain {
    my ($text) = @_;
    return $text =~ s/\s+\z//r =~ tr/\n/ /r =~ s/([^ -~])/sprintf('\\x%02x', ord($1))/ger;
}

sub line {
    my ($text) = @_;
    print plain($text), "\n";
    return;
}

my %last;

# progress prints how far something is, unless it has said the same last time.
sub progress {
    my ($subject, $text) = @_;
    line("$subject: $text") if ($last{$subject} // '') ne $text;
    $last{$subject} = $text;
    return;
}

# agrees asks a question. Without a terminal the answer is no.
sub agrees {
    my ($question) = @_;
    return 0 if !POSIX::isatty(0);
    print plain($question), ' [y/N] ';
    return scalar((readline(STDIN) // '') =~ /\A\s*y(?:es)?\s*\z/i);
}

1;
