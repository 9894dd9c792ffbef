package cli

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/textfile"
)

// webCertificateCmds are the commands about the certificate that an admin uploads.
type webCertificateCmds struct {
	Show   webCertificateShowCmd   `cmd:"" help:"Show the uploaded certificate: its names, and when it expires."`
	Upload webCertificateUploadCmd `cmd:"" help:"Check a certificate, and let all nodes present it to browsers."`
	Remove webCertificateRemoveCmd `cmd:"" help:"Remove the uploaded certificate."`
}

type webCertificateShowCmd struct{}

func (webCertificateShowCmd) Run(e *env, c *api.Client) error {
	shown, err := c.WebCertificate(e.ctx)
	if err != nil {
		return err
	}
	return e.show(shown, func(w io.Writer) { showWebCertificate(w, shown) })
}

func showWebCertificate(w io.Writer, c api.WebCertificate) {
	if !c.Uploaded {
		fmt.Fprintln(w, "No certificate is uploaded. pmsapp certificate upload FILE --key FILE uploads one.")
		return
	}
	fmt.Fprintf(w, "Browsers get this certificate at %s.\n", strings.Join(c.Names, ", "))
	row(w, "Issuer:", c.Issuer)
	row(w, "Expires:", c.Expires.Local().Format(time.DateTime))
	row(w, "SHA-256:", c.SHA256)
	for _, warning := range c.Warnings {
		fmt.Fprintf(w, "Warning: %s\n", warning)
	}
}

type webCertificateUploadCmd struct {
	File         string `arg:"" help:"The certificate with its chain: PEM, DER or PFX."`
	Key          string `help:"Its private key (PEM or DER), unless the first file has it." placeholder:"FILE"`
	PasswordFile string `help:"A file with the password of the PFX file." type:"existingfile" placeholder:"FILE"`
}

func (webCertificateUploadCmd) examples() []example {
	return []example{{line: "pmsapp certificate upload fullchain.pem --key privkey.pem"}}
}

// Help implements kong.HelpProvider.
func (webCertificateUploadCmd) Help() string {
	return "The certificate needs an RSA key of at least 2048 bits, or an ECDSA key on P-256 or P-384. The private " +
		"key must not be encrypted, except in a PFX file, whose password you give with --password-file.\n\n" +
		"Instead of uploading a PFX file, you can name it as api.certificate in a node's configuration file. Then " +
		"set api.key to a file that contains the PFX password, or to the PFX file itself if it has no password."
}

func (cmd webCertificateUploadCmd) Run(e *env) (err error) {
	var upload api.NewWebCertificate
	if upload.Certificate, err = textfile.Read(cmd.File); err != nil {
		return fmt.Errorf("reading the certificate: %w", err)
	}
	if cmd.Key != "" {
		if upload.PrivateKey, err = textfile.Read(cmd.Key); err != nil {
			return fmt.Errorf("reading the key: %w", err)
		}
	}
	if cmd.PasswordFile != "" {
		lines, err := savedLines(e, "the password", cmd.PasswordFile, 1)
		if err != nil {
			return err
		}
		upload.Password = lines[0]
	}
	return e.call(func(c *api.Client) error {
		shown, err := c.SetWebCertificate(e.ctx, upload)
		if err != nil {
			return err
		}
		return e.show(shown, func(w io.Writer) { showWebCertificate(w, shown) })
	})
}

type webCertificateRemoveCmd struct{}

func (webCertificateRemoveCmd) Run(e *env, c *api.Client) error {
	if err := c.RemoveWebCertificate(e.ctx); err != nil {
		return err
	}
	return e.done("No certificate is uploaded any more.")
}
