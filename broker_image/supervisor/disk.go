package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"
)

const (
	// With less Kafka starts, writes what it lacks, and dies of it again: that it is full must not be found out by that.
	enoughToStart = 64 << 20
	lookAgain     = 2 * time.Second
	// How often Kafka may give up a disk that can be written, before people have to say what becomes of it. One that has
	// worked for weeks in between isn't failing.
	mostFailures   = 3
	failuresWithin = 24 * time.Hour
)

// Ways in which a disk is of no use. The operator knows these words (plan/cluster/nodes/termination_message.py).
const (
	diskFull       = "full"
	diskUnwritable = "unwritable"
	diskFailed     = "failed"
)

// trouble is why Kafka can't work with its disk.
type trouble struct {
	kind, said string
	values     diskValues
}

// diskValues are the facts that the operator acts on, so that it doesn't depend on the wording of a sentence.
type diskValues struct {
	FreeMiB *uint64 `json:"freeMiB,omitempty"`
	SizeMiB *uint64 `json:"sizeMiB,omitempty"`
	Retry   bool    `json:"retry,omitempty"`
}

// after returns the sentence, followed by a line with the values if there are any.
func (v diskValues) after(sentence string) string {
	if v == (diskValues{}) {
		return sentence
	}
	text, _ := json.Marshal(v) // numbers and a boolean
	return sentence + "\ndisk-values: " + string(text)
}

// report returns the trouble's lines in the termination message.
func (t trouble) report() string { return t.values.after(t.String()) }

func (t trouble) String() string { return fmt.Sprintf("disk %s: %s", t.kind, t.said) }

// examine says what is wrong with the disk that a folder is on, nil if it can be written and has room.
func examine(folder string) *trouble {
	if err := tryToWrite(filepath.Join(folder, ".sluice-can-write")); err != nil &&
		!errors.Is(err, syscall.ENOSPC) && !errors.Is(err, syscall.EDQUOT) {
		return &trouble{kind: diskUnwritable, said: err.Error()}
	} else if err != nil {
		return measureFull(folder)
	}
	var found syscall.Statfs_t
	if err := syscall.Statfs(folder, &found); err == nil && found.Bavail*uint64(found.Bsize) < enoughToStart {
		return measureFull(folder)
	}
	return nil
}

func tryToWrite(path string) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = file.Write(make([]byte, 4096))
	return errors.Join(err, file.Sync(), file.Close(), os.Remove(path))
}

// measureFull describes a full disk.
func measureFull(folder string) *trouble {
	var found syscall.Statfs_t
	if err := syscall.Statfs(folder, &found); err != nil {
		return &trouble{kind: diskFull, said: err.Error()}
	}
	free, size := (found.Bavail*uint64(found.Bsize))>>20, (found.Blocks*uint64(found.Bsize))>>20
	said := fmt.Sprintf("%d MiB of %d MiB are free", free, size)
	return &trouble{kind: diskFull, said: said, values: diskValues{FreeMiB: &free, SizeMiB: &size}}
}

// sizeOf is the size in bytes of the file system that a folder is on, or 0 if that can't be read.
func sizeOf(folder string) uint64 {
	var found syscall.Statfs_t
	if syscall.Statfs(folder, &found) != nil {
		return 0
	}
	return found.Blocks * uint64(found.Bsize)
}

// memory is what containers of a pod leave to the next one, in the pod's scratch folder.
type memory struct {
	// Told: the trouble that the latest container has ended with, so that the pod's status shows it.
	Told string `json:"told,omitempty"`
	// Size: the bytes that the file system had at that time.
	Size uint64 `json:"size,omitempty"`
	// Failures: when Kafka has given up a disk that could be written, within a day of the latest time, and what it said then.
	Failures []time.Time `json:"failures,omitempty"`
	Said     string      `json:"said,omitempty"`
}

func memoryFile() string { return filepath.Join(os.TempDir(), "sluice-disk.json") }

func recall() (known memory) {
	if text, err := os.ReadFile(memoryFile()); err == nil {
		_ = json.Unmarshal(text, &known) // half a file is none
	}
	return known
}

func (m memory) keep() {
	text, _ := json.Marshal(m) // words and times
	if err := os.WriteFile(memoryFile(), text, 0o600); err != nil {
		say("%s can't be written, so that the next container tries the disk again: %v", memoryFile(), err)
	}
}

// blame says whether Kafka died of its disk, and remembers it. What Kafka said of it may be nothing.
func blame(properties, said string) *trouble {
	var found *trouble
	known := recall()
	if settings, err := readProperties(properties); err == nil && settings["log.dirs"] != "" {
		// The volume is mounted one above: what lies beside Kafka's own files disturbs nobody.
		folder := filepath.Dir(settings["log.dirs"])
		found, known.Size = examine(folder), sizeOf(folder)
	}
	if found == nil && said != "" {
		found = &trouble{kind: diskFailed, said: said}
		now := time.Now()
		old := func(at time.Time) bool { return now.Sub(at) > failuresWithin }
		known.Failures, known.Said = append(slices.DeleteFunc(known.Failures, old), now), said
	}
	if found != nil {
		known.Told = found.kind
		known.keep()
	}
	return found
}

// startWithDisk becomes the command if there is a disk to work with. Kafka would die of one that is full or can't be
// written, again and again, and each time others would lead for it, and it again for them. So one container ends, and
// the next one waits: the pod's status shows the end of the former, which is how people learn why. They may look into the
// one that waits, which ends as soon as there is room, so that what the status shows isn't true of Kafka's own start.
func startWithDisk(folder string, command []string) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT)
	end := func(code int, sentence string) {
		openTerminationMessage().conclude(sentence)
		os.Exit(code)
	}
	var serving sync.Once
	for said := ""; ; {
		found, known := examine(folder), recall()
		if found == nil && len(known.Failures) >= mostFailures {
			found = &trouble{kind: diskFailed, said: fmt.Sprintf("given up %d times within a day: %s", len(known.Failures), known.Said)}
		}
		if found == nil && known.Told == "" {
			break
		}
		if found == nil {
			known.Told = ""
			known.keep()
			end(0, diskValues{Retry: true}.after("the disk is tried again"))
		}
		if text := found.String(); text != said {
			said = text
			say("%s. Kafka isn't started until that is over", said)
		}
		// If a volume is still full after it has grown, the operator needs the new size to take another step. Some file
		// systems change their size a little all the time, which doesn't count.
		size := sizeOf(folder)
		if known.Told != found.kind || (found.kind == diskFull && size > known.Size+known.Size/10) {
			known.Told, known.Size = found.kind, size
			known.keep()
			end(1, found.report())
		}
		if found.kind == diskFull { // deleting stray folders may make room
			serving.Do(func() { go serveStrays(os.Getenv(propertiesVariable), false) })
		}
		select {
		case <-signals:
			end(exitTerminated, found.report())
		case <-time.After(lookAgain):
		}
	}
	signal.Stop(signals)
	if len(signals) > 0 { // it came while the disk was examined, and the command wouldn't hear of it
		os.Exit(exitTerminated)
	}
	fail("%s can't be started: %v", command[0], syscall.Exec(command[0], command, os.Environ()))
}
