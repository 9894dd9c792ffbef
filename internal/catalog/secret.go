package catalog

import "log/slog"

// Secret is a text that people must not see. Packages fmt and slog print a placeholder; string(x) is the text.
type Secret string

func (Secret) String() string         { return "[secret]" }
func (x Secret) GoString() string     { return x.String() }
func (x Secret) LogValue() slog.Value { return slog.StringValue(x.String()) }

// SecretBytes is a Secret that is stored in base64. It differs in nothing else.
type SecretBytes []byte

func (x SecretBytes) String() string       { return Secret(x).String() }
func (x SecretBytes) GoString() string     { return x.String() }
func (x SecretBytes) LogValue() slog.Value { return Secret(x).LogValue() }
