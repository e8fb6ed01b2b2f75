package main

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"time"
)

// A broker asks to be fenced with a BrokerHeartbeat request (version 0 is enough). The request includes the epoch of
// the broker's registration, so the controllers reject it once the broker has registered again.
//
// UnregisterBroker is not an alternative. It has no epoch, so a late request would remove a broker that has already
// restarted, and it also removes the broker from the eligible leader replicas. The price of using a heartbeat is that
// the restarted broker can only register after its previous session has timed out.
const brokerHeartbeat = 63

const (
	// Controllers log each request that should have gone to another one.
	retryEvery     = 50 * time.Millisecond
	longestConnect = time.Second
)

// Kafka's error codes.
const (
	noError             = 0
	authorizationFailed = 31
	notController       = 41
	staleBrokerEpoch    = 77
	brokerNotRegistered = 102
)

// kafkaError is an error code that isn't final, so the request is retried.
type kafkaError int16

func (e kafkaError) Error() string { return fmt.Sprintf("Kafka's error %d", int16(e)) }

// refusedError says that a controller won't ever fence this registration.
type refusedError struct{ reason string }

func (e refusedError) Error() string { return e.reason }

// errNotController says that another controller decides; there is none while one is being elected.
var errNotController = errors.New("no controller is active")

// fenceBroker sends the request to all controllers at the same time, which is the quickest way to find the active one.
// It returns that controller once it has fenced the registration or refused to, or an error when the time is up. If
// this node was the active controller, the others are first asked to elect a new one.
func (n *node) fenceBroker(limited context.Context, epoch int64) (string, error) {
	if len(n.controllers) == 0 {
		return "", errors.New("the only controller ended with it")
	}
	type result struct {
		controller string
		err        error
	}
	limited, cancel := context.WithCancel(limited)
	defer cancel()
	results := make(chan result, len(n.controllers))
	for _, controller := range n.controllers {
		go func(controller string) {
			results <- result{controller, n.insist(limited, controller, epoch)}
		}(controller)
	}
	var failed error
	for range n.controllers {
		answered := <-results
		if answered.err == nil || errors.As(answered.err, new(refusedError)) {
			return answered.controller, answered.err
		}
		failed = errors.Join(failed, fmt.Errorf("%s: %w", answered.controller, answered.err))
	}
	return "", failed
}

// insist retries at one controller, with new connections, until it has fenced the registration or refused to.
func (n *node) insist(limited context.Context, controller string, epoch int64) error {
	for {
		err := n.ask(limited, controller, epoch)
		if err == nil || errors.As(err, new(refusedError)) {
			return err
		}
		select {
		case <-limited.Done():
			return err
		case <-time.After(retryEvery):
		}
	}
}

// ask repeats the request on one connection for as long as the controller responds that it isn't the active one.
func (n *node) ask(limited context.Context, controller string, epoch int64) error {
	begun := time.Now()
	connection, err := n.connect(limited, controller)
	if err != nil {
		return err
	}
	defer connection.Close()
	defer context.AfterFunc(limited, func() { connection.Close() })()
	if n.controller {
		err := n.resign(limited, connection, controller, begun)
		if errors.As(err, new(kafkaError)) { // such as one that doesn't vote
			say("controller %s wasn't asked for an election: %v", controller, err)
		} else if err != nil {
			return err
		}
	}
	for {
		code, err := n.fence(connection, epoch)
		if err != nil {
			return err
		}
		if err = meaning(code, epoch); err != errNotController {
			return err
		}
		select {
		case <-limited.Done():
			return err
		case <-time.After(retryEvery):
		}
	}
}

func (n *node) connect(limited context.Context, controller string) (net.Conn, error) {
	connection, err := (&net.Dialer{Timeout: longestConnect}).DialContext(limited, "tcp", controller)
	if err != nil || n.tls == nil {
		return connection, err
	}
	return tls.Client(connection, n.forHost(controller)), nil
}

func meaning(code int16, epoch int64) error {
	switch code {
	case noError:
		return nil
	case notController:
		return errNotController
	case staleBrokerEpoch:
		return refusedError{fmt.Sprintf("the broker has another registration than epoch %d by now", epoch)}
	case brokerNotRegistered:
		return refusedError{"the broker is not registered"}
	case authorizationFailed:
		return refusedError{"the node's certificate has no right to (CLUSTER_ACTION on the cluster)"}
	default:
		return kafkaError(code)
	}
}

// fence sends one heartbeat that asks for fencing, and returns the error code of the response.
func (n *node) fence(connection net.Conn, epoch int64) (int16, error) {
	body := binary.BigEndian.AppendUint32(nil, uint32(n.id))
	body = binary.BigEndian.AppendUint64(body, uint64(epoch))
	body = binary.BigEndian.AppendUint64(body, uint64(epoch)) // metadata offset: it had at least its registration
	body = append(body, 1, 0, 0)                              // want fence, not to shut down; no tagged fields
	answer, err := exchange(connection, brokerHeartbeat, true, body)
	if err != nil {
		return 0, err
	}
	const before = 4 // throttle time
	if len(answer) < before+2 {
		return 0, fmt.Errorf("an answer of %d bytes", len(answer))
	}
	return int16(binary.BigEndian.Uint16(answer[before:])), nil
}
