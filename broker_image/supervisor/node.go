package main

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
)

// node is what server.properties says of this node and of the controllers.
type node struct {
	id          int32
	controller  bool     // it is one itself
	controllers []string // host:port, without its own
	tls         *tls.Config
	pace        pace
}

// readNode reads the configuration that the broker was started with; certificates as they are now.
func readNode(file string) (*node, error) {
	properties, err := readProperties(file)
	if err != nil {
		return nil, err
	}
	id, err := strconv.ParseInt(properties["node.id"], 10, 32)
	if err != nil {
		return nil, fmt.Errorf("%s: node.id: %w", file, err)
	}
	found := &node{id: int32(id)}
	listener, _, _ := strings.Cut(properties["controller.listener.names"], ",")
	own := entries(properties["advertised.listeners"], "://")[listener]
	for controller := range strings.SplitSeq(properties["controller.quorum.bootstrap.servers"], ",") {
		// The one of this process has died with it.
		if controller = strings.TrimSpace(controller); controller == own {
			found.controller = true
		} else if controller != "" {
			found.controllers = append(found.controllers, controller)
		}
	}
	switch protocol := entries(properties["listener.security.protocol.map"], ":")[listener]; protocol {
	case "PLAINTEXT":
	case "SSL":
		if found.tls, err = readTLS(properties, "listener.name."+strings.ToLower(listener)+"."); err != nil {
			return nil, err
		}
	default:
		return nil, fmt.Errorf("%s: a listener %q with the protocol %q is not known here", file, listener, protocol)
	}
	return found, nil
}

func readTLS(properties map[string]string, prefix string) (*tls.Config, error) {
	keystore := properties[prefix+"ssl.keystore.location"]
	pair, err := tls.LoadX509KeyPair(keystore, keystore)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", keystore, err)
	}
	truststore := properties[prefix+"ssl.truststore.location"]
	text, err := os.ReadFile(truststore)
	if err != nil {
		return nil, err
	}
	authorities := x509.NewCertPool()
	if !authorities.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("%s holds no certificate", truststore)
	}
	return &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: authorities, MinVersion: tls.VersionTLS12}, nil
}

// forHost is the configuration for a connection to an address.
func (n *node) forHost(address string) *tls.Config {
	host, _, _ := net.SplitHostPort(address)
	config := n.tls.Clone()
	config.ServerName = host
	return config
}

// entries reads a list such as NAME:SSL,OTHER:SSL.
func entries(list, separator string) map[string]string {
	found := map[string]string{}
	for entry := range strings.SplitSeq(list, ",") {
		if name, value, ok := strings.Cut(strings.TrimSpace(entry), separator); ok {
			found[name] = value
		}
	}
	return found
}

// readProperties reads what Sluice writes of java.util.Properties: a setting a line, backslashes doubled.
func readProperties(file string) (map[string]string, error) {
	opened, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer opened.Close()
	found := map[string]string{}
	lines := bufio.NewScanner(opened)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		line := strings.TrimSpace(lines.Text())
		if key, value, ok := strings.Cut(line, "="); ok && !strings.HasPrefix(line, "#") {
			found[strings.TrimSpace(key)] = strings.ReplaceAll(strings.TrimSpace(value), `\\`, `\`)
		}
	}
	return found, lines.Err()
}
