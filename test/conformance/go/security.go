// test: the options of franz-go for TLS and a login.
package main

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"os"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// The fields of ClientSecurity in ../clients/foreign-client.ts.
type security struct {
	CaFile    string
	CertFile  string
	KeyFile   string
	Mechanism string
	User      string
	Password  string
	Token     string
}

func must[Value any](value Value, err error) Value {
	if err != nil {
		panic(err)
	}
	return value
}

func securityOptions(text string) []kgo.Opt {
	var given security
	must(0, json.Unmarshal([]byte(text), &given))
	options := []kgo.Opt{}
	if given.CaFile != "" {
		config := &tls.Config{RootCAs: x509.NewCertPool()}
		config.RootCAs.AppendCertsFromPEM(must(os.ReadFile(given.CaFile)))
		if given.CertFile != "" {
			config.Certificates = []tls.Certificate{must(tls.LoadX509KeyPair(given.CertFile, given.KeyFile))}
		}
		options = append(options, kgo.DialTLSConfig(config))
	}
	login := scram.Auth{User: given.User, Pass: given.Password}
	switch given.Mechanism {
	case "PLAIN":
		options = append(options, kgo.SASL(plain.Auth{User: given.User, Pass: given.Password}.AsMechanism()))
	case "SCRAM-SHA-256":
		options = append(options, kgo.SASL(login.AsSha256Mechanism()))
	case "SCRAM-SHA-512":
		options = append(options, kgo.SASL(login.AsSha512Mechanism()))
	case "OAUTHBEARER":
		options = append(options, kgo.SASL(oauth.Auth{Token: given.Token}.AsMechanism()))
	}
	return options
}
