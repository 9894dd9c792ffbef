package PmsApp::Client;

# Calls of pmsApp's REST interface. A call waits while the cluster elects a leader, and is sent again with the same
# Idempotency-Key if no answer arrives, so that nothing is done twice.

use strict;
use warnings;

use HTTP::Tiny;
use IO::Socket::SSL;
use Socket ();
use JSON;
use List::Util qw(max);
use MIME::Base64 ();
use Net::SSLeay;

use PmsApp::Deadline;

# Proxmox stops work under a storage's lock after 60 seconds, wherever it is. So a call gives up before that.
use constant PATIENCE => 50;

# After this many seconds without an answer a request is sent again, because its node may have died.
use constant ATTEMPT => 10;

# new takes the server's address, the port of the interface, and the token, which also names the cluster's CA.
sub new {
    my ($class, %arg) = @_;
    my $host = $arg{server} =~ /:/ ? "[$arg{server}]" : $arg{server};
    return bless({ %arg, base => "https://$host:" . ($arg{port} || 7443), ca => ca($arg{token}) }, $class);
}

# ca returns the digest of the CA that a token names. All tokens of a cluster name the same one.
sub ca {
    my (undef, undef, $ca) = split(/\./, $_[0] // '');
    die "this is no token of pmsApp: copy the whole line that its page shows\n" if !defined($ca);
    return unpack('H*', MIME::Base64::decode_base64url($ca));
}

# trusted accepts a chain whose root is the CA that the token names. OpenSSL calls it for each certificate of the chain,
# from the root on, and has checked the signatures below it when it calls it for the last one.
sub trusted {
    my ($self, $ok, $chain, $certificate) = @_;
    my $unknown_root = Net::SSLeay::X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN();
    return $ok if $ok || Net::SSLeay::X509_STORE_CTX_get_error($chain) != $unknown_root;
    my $digest = lc(Net::SSLeay::X509_get_fingerprint($certificate, 'sha256')) =~ tr/://dr;
    return $digest eq $self->{ca};
}

sub http {
    my ($self, $timeout) = @_;
    return HTTP::Tiny->new(
        agent => 'pmsapp-proxmox',
        timeout => $timeout,
        (map { $_ => undef } qw(proxy http_proxy https_proxy)), # A proxy in root's environment is for the internet.
        verify_SSL => 0, # of names and of the system's CAs: `trusted` takes their place
        SSL_options => {
            SSL_ca => [], # otherwise each call would read all CAs of the system, which takes longer than the rest
            SSL_hostname => 'cluster-ca.pmsapp.invalid', # asks for the certificate of the CA that the token names
            SSL_verify_mode => IO::Socket::SSL::SSL_VERIFY_PEER(),
            SSL_verify_callback => sub { return $self->trusted($_[0], $_[1], $_[4]) },
        },
    );
}

# keep_connection lets the following calls share a connection. That is for a process that makes many, and does not fork.
sub keep_connection {
    my ($self) = @_;
    $self->{kept} = {};
    return;
}

# segment makes a text a part of a path.
sub segment {
    my ($text) = @_;
    utf8::encode($text) if utf8::is_utf8($text);
    return $text =~ s/([^A-Za-z0-9._~-])/sprintf('%%%02X', ord($1))/ger;
}

sub new_key {
    my $bytes;
    Net::SSLeay::RAND_bytes($bytes, 16) == 1 or die "this host has no random numbers\n";
    return unpack('H*', $bytes);
}

# call makes a call, and returns the decoded answer. It is repeated while no leader answers, until the deadline of the
# method. $option{patience} is a shorter limit in seconds; 0 is one attempt, which ends after two seconds of silence.
# With $option{missing} it returns undef if there is no such volume or snapshot. $option{attempt} replaces ATTEMPT.
sub call {
    my ($self, $method, $path, $body, %option) = @_;
    my ($data, $refusal) = $self->ask($method, $path, $body, %option);
    die $refusal->{text} if $refusal && !($option{missing} && $refusal->{status} == 404);
    return $data;
}

# ask is `call` for callers that decide on the kind of an error. It returns the answer, or undef and a refusal, which
# has the HTTP `status`, a `text` for people, and `passes` if it may be true only for a moment. `reason` is that of
# REST, or empty.
sub ask {
    my ($self, $method, $path, $body, %option) = @_;
    my $patience = $option{patience} // PATIENCE;
    my $request = {
        headers => {
            Authorization => "Bearer $self->{token}",
            'Content-Type' => 'application/json',
            'Idempotency-Key' => new_key(),
            # Fencing must not wait, also if the token has another role than plugin.
            'Pmsapp-Accept' => 'cuts-host,widens-access,reduces-protection,unsafe-place',
        },
        defined($body) ? (content => JSON->new->canonical->utf8->encode($body)) : (),
    };
    return PmsApp::Deadline::within($patience || 4, sub {
        my $refusal;
        while (1) {
            my $answer = $self->request($method, $path, $request, $patience ? $option{attempt} // ATTEMPT : 2);
            return decode($answer) if $answer->{success};
            # An attempt that the deadline has cut short says less than the one before it.
            $refusal = $self->refusal($answer) if !$refusal || PmsApp::Deadline::remaining() > 0;
            return (undef, $refusal) if !$refusal->{passes} || !$patience || !PmsApp::Deadline::pause(0.3);
        }
    });
}

# request makes one attempt, and returns the answer as HTTP::Tiny does. It ends after $silence seconds without a byte.
sub request {
    my ($self, $method, $path, $request, $silence) = @_;
    local $SIG{PIPE} = 'IGNORE'; # a leader that dies must not end Proxmox's task
    # The system would hold back the request until the end of the TLS handshake is acknowledged, which takes 40 ms.
    # HTTP::Tiny has no option for its socket, so this call's socket gets it on the way to TLS.
    my $start_tls = \&IO::Socket::SSL::start_SSL;
    no warnings 'redefine'; ## no critic (ProhibitNoWarnings)
    local *IO::Socket::SSL::start_SSL = sub {
        setsockopt($_[1], Socket::IPPROTO_TCP(), Socket::TCP_NODELAY(), 1);
        goto &$start_tls;
    };
    my $http = ($self->{kept} // {})->{$silence} //= $self->http($silence);
    my $answer;
    my $error = PmsApp::Deadline::bounded(max(ATTEMPT, $silence),
        sub { $answer = $http->request($method, $self->{base} . $path, $request) });
    return $answer // { status => 599, content => $error };
}

sub refusal {
    my ($self, $answer) = @_;
    my $error;
    PmsApp::Deadline::attempt(sub { $error = JSON->new->utf8->decode($answer->{content})->{error} });
    $error = undef if ref($error) ne 'HASH';
    return {
        status => $answer->{status},
        passes => passes($answer->{status}, $error),
        reason => ($error // {})->{reason} // '',
        text => 'pmsApp: ' . $self->explain($answer, $error) . "\n",
    };
}

# passes tells whether an error is only true for a moment, so that the call is repeated.
sub passes {
    my ($status, $error) = @_;
    # 599 is HTTP::Tiny's: no answer came. A proxy says 502 or 504, and pmsApp 503, while no leader answers.
    return 1 if $status =~ /^(?:502|503|504|599)$/;
    return 0 if $status != 409 || !$error;
    # Right after a failover the new leader may still wait for a node that has the volume.
    return ($error->{reason} // '') eq 'not-served' ? 1 : 0;
}

sub decode {
    my ($answer) = @_;
    my $data;
    PmsApp::Deadline::attempt(sub { $data = JSON->new->utf8->decode($answer->{content}) });
    die "pmsApp: the answer is not JSON: is this address pmsApp's?\n" if !defined($data);
    return $data;
}

# explain returns the text of an error, with what to do.
sub explain {
    my ($self, $answer, $error) = @_;
    if ($answer->{status} == 599) {
        my $why = $answer->{content} =~ s/\s+at \S+ line \d+\..*//sr =~ s/\s+\z//r;
        return "no answer from $self->{base}: $why";
    }
    return "$self->{base} answers $answer->{status} $answer->{reason}" if !$error;
    my $text = $error->{message} . ($error->{hint} ? " ($error->{hint})" : '');
    utf8::encode($text); # for Proxmox's task log
    return $text;
}

1;
