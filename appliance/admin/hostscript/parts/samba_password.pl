#!/usr/bin/perl
# Prints the password that standard input has, by the rules with which pmsapp reads a secret.

use v5.36;
## no critic (ProhibitSubroutinePrototypes) These are signatures.

use constant MAX_BYTES => 16384;

sub fail ($message) {
    print {*STDERR} "Error: $message\n";
    exit 1;
}

# decode returns nothing unless the bytes are UTF-8, or UTF-16 with a byte order mark.
sub decode ($bytes) {
    my $unit = { "\xff\xfe" => 'v', "\xfe\xff" => 'n' }->{ substr $bytes, 0, 2 };
    my $text = $bytes;

    if ($unit) {
        return if length($bytes) % 2;
        $text = pack 'U*', unpack "$unit*", $bytes;
        $text =~ s{([\x{d800}-\x{dbff}])([\x{dc00}-\x{dfff}])}
            {chr(0x10000 + (ord($1) % 1024) * 1024 + ord($2) % 1024)}ge;
    } elsif (!utf8::decode($text)) {
        return;
    }

    return if $text =~ /[^\x01-\x{d7ff}\x{e000}-\x{10ffff}]/;

    return $text =~ s/\A\x{feff}//r;
}

my $invisible = qr/[\p{Separator}\p{Other}]/;

defined read(STDIN, my $bytes, MAX_BYTES) or fail("standard input cannot be read: $!");
my $text = decode($bytes) // fail('the password is no text in UTF-8, or in UTF-16 with a byte order mark');
my ($line, $rest) = $text =~ /\A(.*?)\r*(?:\n|\z)(.*)/s;

# The first line of an encrypted file is a header that everybody knows.
my $password = $line =~ s/\A$invisible+|$invisible+\z//gr;
if ($rest !~ /\A$invisible*\z/ || $password =~ m{\A(?:\$ANSIBLE_VAULT;|-----BEGIN |age-encryption\.org/)}) {
    fail('standard input must have only the password, but has other text; if it is encrypted, decrypt it first');
}

if ($password ne $line) {
    print {*STDERR} "Note: the password has blanks or invisible characters at an end; they are left out\n";
}

utf8::encode($password);
print $password;
