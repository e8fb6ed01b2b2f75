package main

import (
	"bufio"
	"errors"
	"io"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// Where log4j2.properties writes the lines in which Kafka names the epochs in which it is known.
const registrationVariable = "SLUICE_REGISTRATION"

var (
	registered = regexp.MustCompile(`Successfully registered broker \d+ with broker epoch (\d+)`)
	leads      = regexp.MustCompile(`Completed transition to Leader\(.*?, epoch=(\d+), epochStartOffset=`)
	diskError  = regexp.MustCompile(`^disk failed: (.+)$`)
)

const (
	fatalPrefix = "fatal: " // of the error that Kafka ended with, here and in the termination message
	longestText = 1000      // characters of that error: the kubelet keeps 4 KiB of a termination message
)

// epochs are what a running node is known by: its registration as a broker, and the last time that it led the quorum of
// controllers. Whatever is asked in the name of an epoch holds for no later one.
type epochs struct {
	Broker *int64 `json:"brokerEpoch,omitempty"`
	Quorum *int64 `json:"quorumEpoch,omitempty"`
}

// registration is what the running node says of itself.
type registration struct {
	said  epochs
	disk  string // the first thing that it couldn't do with its disk; the others follow from it
	fatal string // the error that it ended with
	ended chan struct{}
}

// listen reads Kafka's log lines until the pipe is closed, and writes each new epoch to the termination message.
func listen(reader io.ReadCloser, message *terminationMessage) *registration {
	heard := &registration{ended: make(chan struct{})}
	go func() {
		defer close(heard.ended)
		defer reader.Close()
		lines := bufio.NewScanner(reader)
		lines.Buffer(nil, 1<<20) // that of a leader names all voters
		for lines.Scan() {
			if heard.note(lines.Text()) {
				message.setEpochs(heard.said)
			}
		}
	}()
	return heard
}

func (r *registration) note(line string) bool {
	if found := diskError.FindStringSubmatch(line); found != nil && r.disk == "" {
		r.disk = found[1]
	}
	if cause, found := strings.CutPrefix(line, fatalPrefix); found && r.fatal == "" {
		text := []rune(strings.TrimSpace(cause))
		r.fatal = string(text[:min(len(text), longestText)])
	}
	for expression, epoch := range map[*regexp.Regexp]**int64{registered: &r.said.Broker, leads: &r.said.Quorum} {
		if found := expression.FindStringSubmatch(line); found != nil {
			if number, err := strconv.ParseInt(found[1], 10, 64); err == nil {
				*epoch = &number
				return true
			}
		}
	}
	return false
}

// diskFailure returns what Kafka said of its disk, if it did; to be called when the process has ended.
func (r *registration) diskFailure() string {
	if _, err := r.last(); err != nil {
		return ""
	}
	return r.disk
}

// fatalError returns the error that Kafka ended with, if it logged one; to be called when the process has ended.
func (r *registration) fatalError() string {
	if _, err := r.last(); err != nil {
		return ""
	}
	return r.fatal
}

// last returns the last epoch as a broker, nil if there was none; to be called when the process has ended.
func (r *registration) last() (*int64, error) {
	select {
	case <-r.ended:
		return r.said.Broker, nil
	case <-time.After(time.Second):
		return nil, errors.New("another process, such as a child of the broker's, still holds the other end of what it says")
	}
}
