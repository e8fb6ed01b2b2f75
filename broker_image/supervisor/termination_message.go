package main

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"strings"
	"sync"
)

// When a container ends, for whatever reason, the kubelet copies this file into the pod's status. The kubelet also
// creates the file, so it doesn't exist outside of Kubernetes.
const (
	terminationLog         = "/dev/termination-log"
	terminationLogVariable = "KAFKA_TERMINATION_LOG"
)

// terminationMessage contains the epochs that the operator needs to fence the broker if the supervisor is killed
// together with Kafka. A killed process can't write anything, so the epochs are written as soon as they are known. If
// the supervisor handles Kafka's exit itself, it replaces them with a sentence. Further lines can report a failed disk
// or a fatal error.
type terminationMessage struct {
	mutex     sync.Mutex
	file      *os.File // nil if the file doesn't exist or can't be written
	concluded bool
	text      string
	width     int
}

func openTerminationMessage() *terminationMessage {
	path := os.Getenv(terminationLogVariable)
	if path == "" {
		path = terminationLog
	}
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		say("%s can't be written, so that nobody can fence a broker that is killed with its container: %v", path, err)
	}
	if err != nil {
		file = nil
	}
	return &terminationMessage{file: file}
}

// setEpochs writes the current epochs, unless the message has been concluded.
func (m *terminationMessage) setEpochs(said epochs) {
	text, _ := json.Marshal(said) // two numbers
	m.mutex.Lock()
	defer m.mutex.Unlock()
	if !m.concluded {
		m.write(string(text))
	}
}

// conclude replaces the epochs with a final sentence, so that the operator doesn't try to fence the broker.
func (m *terminationMessage) conclude(sentence string) {
	m.mutex.Lock()
	defer m.mutex.Unlock()
	m.write(sentence)
	m.concluded = true
}

// add appends a line. The operator reads the epochs only from the first one.
func (m *terminationMessage) add(line string) {
	m.mutex.Lock()
	defer m.mutex.Unlock()
	m.write(m.text + "\n" + line)
}

// write replaces the text with a single system call, so that a kill leaves either the old or the new text. Truncating
// the file would take a second call, so a shorter text is padded with spaces instead.
func (m *terminationMessage) write(text string) {
	if m.file == nil {
		return
	}
	m.text = text
	m.width = max(m.width, len(text))
	text += strings.Repeat(" ", m.width-len(text)) + "\n"
	if _, err := m.file.WriteAt([]byte(text), 0); err != nil {
		say("the termination log can't be written: %v", err)
	}
}
