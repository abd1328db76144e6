package textfile

import "crypto/tls"

// maxPEM is far above the 250 KiB of all public authorities.
const maxPEM = 16 << 20

// PEM reads a file with certificates or keys.
func PEM(path string) ([]byte, error) { return ReadLoose(path, maxPEM) }

// KeyPair is tls.LoadX509KeyPair for the files that PEM reads.
func KeyPair(certificatePath, keyPath string) (tls.Certificate, error) {
	certificate, err := PEM(certificatePath)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := PEM(keyPath)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(certificate, key)
}
