package main

import (
	"crypto/tls"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"
)

const (
	// The image sets it. Without it, nothing is served.
	addressVariable    = "SLUICE_SUPERVISOR_ADDRESS"
	propertiesVariable = "KAFKA_PROPERTIES"
	operatorName       = "sluice-operator"
	// No further deletion begins after this time, so that the operator gets on with its other work. It asks again.
	deleteFor      = 5 * time.Second
	longestRequest = 16 << 20
)

// strayServer lets the operator list and delete stray folders. It decides nothing itself (README.md).
type strayServer struct {
	mutex sync.Mutex
	data  string
	// The address of Kafka's internal listener; empty if Kafka doesn't run in this container.
	kafka   string
	deleted deletedTopics
}

// serveStrays answers the operator until the process ends. Kafka runs without it, so a failure is only logged.
func serveStrays(properties string, withKafka bool) {
	if address := os.Getenv(addressVariable); address != "" {
		if err := serve(address, properties, withKafka); err != nil {
			say("the operator can't see or delete stray folders of this broker: %v", err)
		}
	}
}

func serve(address, file string, withKafka bool) error {
	properties, err := readProperties(file)
	if err != nil || !strings.Contains(properties["process.roles"], "broker") {
		return err
	}
	listener := properties["inter.broker.listener.name"]
	strays := &strayServer{data: properties["log.dirs"]}
	if withKafka {
		// An address without a host is this machine's.
		if strays.kafka = entries(properties["listeners"], "://")[listener]; strays.kafka == "" {
			return errors.New(file + " has no listener for other brokers")
		}
	}
	// The files are read for each connection, since the kubelet replaces them when certificates rotate.
	config := &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		return onlyOperator(properties, "listener.name."+strings.ToLower(listener)+".")
	}}
	listening, err := tls.Listen("tcp", address, config)
	if err != nil {
		return err
	}
	server := &http.Server{Handler: strays, ReadTimeout: 30 * time.Second, ReadHeaderTimeout: 10 * time.Second}
	return server.Serve(listening)
}

// onlyOperator has the keys of a listener of Kafka, and accepts the certificate that is the operator's there.
func onlyOperator(properties map[string]string, prefix string) (*tls.Config, error) {
	config, err := readTLS(properties, prefix)
	if err != nil {
		return nil, err
	}
	config.ClientAuth, config.ClientCAs = tls.RequireAndVerifyClientCert, config.RootCAs
	config.SessionTicketsDisabled = true
	config.VerifyConnection = func(state tls.ConnectionState) error {
		if len(state.PeerCertificates) == 0 || state.PeerCertificates[0].Subject.CommonName != operatorName {
			return errors.New("the certificate isn't the operator's")
		}
		return nil
	}
	return config, nil
}

func (s *strayServer) ServeHTTP(response http.ResponseWriter, request *http.Request) {
	var names []string
	var act func() (any, error)
	switch request.Method + " " + request.URL.Path {
	case "GET /stray-folders":
		act = func() (any, error) { return listStrays(s.data, &s.deleted) }
	case "POST /stray-folders/delete":
		if err := json.NewDecoder(http.MaxBytesReader(response, request.Body, longestRequest)).Decode(&names); err != nil {
			http.Error(response, "the request isn't a list of names: "+err.Error(), http.StatusBadRequest)
			return
		}
		act = func() (any, error) { return s.delete(names) }
	default:
		http.NotFound(response, request)
		return
	}
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if request.Context().Err() != nil {
		return // the operator has given up while an earlier request ran, and its decision may be outdated
	}
	if s.kafkaIsStarting() {
		http.Error(response, "Kafka is still loading its logs", http.StatusServiceUnavailable)
		return
	}
	var answer any
	err := finishDeletion(s.data)
	if err == nil {
		answer, err = act()
	}
	if err != nil {
		http.Error(response, err.Error(), http.StatusInternalServerError)
		return
	}
	response.Header().Set("Content-Type", "application/json")
	if err := json.NewEncoder(response).Encode(answer); err != nil {
		say("the operator didn't get its answer about stray folders: %v", err)
	}
}

// kafkaIsStarting tells whether Kafka has yet to open its listeners. Until then it renames folders, so a list would be
// incomplete. It also loads stray folders, and gives up its disk if one of them vanishes meanwhile.
func (s *strayServer) kafkaIsStarting() bool {
	if s.kafka == "" {
		return false
	}
	connection, err := net.DialTimeout("tcp", s.kafka, 2*time.Second)
	if err == nil {
		connection.Close()
	}
	return err != nil
}

// delete returns the names of the folders that are gone.
func (s *strayServer) delete(names []string) ([]string, error) {
	gone := []string{}
	begun := time.Now()
	for _, name := range names {
		if err := deleteStray(s.data, name); err != nil {
			return nil, err
		}
		say("the stray folder %s is deleted, as the operator asked", name)
		if gone = append(gone, name); time.Since(begun) > deleteFor {
			break
		}
	}
	return gone, nil
}
