package main

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
)

// The name that Kafka gives, at its start, to the folder of a replica that the broker no longer has. The folder of a replica
// that it uses ends with the partition's number, and no match has a path separator.
var strayName = regexp.MustCompile(`^([A-Za-z0-9._-]+)-([0-9]{1,10})\.[0-9a-f]{32}-stray$`)

// The name of a stray folder while it is deleted. It lies beside Kafka's log folder, so Kafka never loads half a log.
const beingDeleted = "sluice-deleting"

// strayFolder is what the operator is told about one. Kafka cuts Topic short where Name would exceed 255 characters.
type strayFolder struct {
	Name      string `json:"name"`
	Topic     string `json:"topic"`
	Partition int64  `json:"partition"`
	TopicID   string `json:"topicId"`
	Bytes     int64  `json:"bytes"`
	// Null if the folder is empty or damaged.
	LastBatch    *lastBatch `json:"lastBatch"`
	TopicDeleted bool       `json:"topicDeleted"`
	// In milliseconds. Null if it isn't known.
	MaxTimestamp *int64 `json:"maxTimestamp"`
}

// listStrays describes the stray folders in Kafka's log folder.
func listStrays(data string, deleted *deletedTopics) ([]strayFolder, error) {
	entries, err := os.ReadDir(data)
	if err != nil {
		return nil, err
	}
	found := []strayFolder{}
	for _, entry := range entries {
		match := strayName.FindStringSubmatch(entry.Name())
		if match == nil || !entry.IsDir() {
			continue
		}
		partition, _ := strconv.ParseInt(match[2], 10, 64) // at most ten digits
		folder := strayFolder{Name: entry.Name(), Topic: match[1], Partition: partition}
		if folder.TopicID, err = readTopicID(filepath.Join(data, folder.Name)); err != nil {
			return nil, err
		}
		if folder.Bytes, err = sizeOfSegments(filepath.Join(data, folder.Name)); err != nil {
			return nil, err
		}
		// One damaged folder must not hide the others. The operator keeps it, and reports that.
		folder.LastBatch, _ = findLastBatch(filepath.Join(data, folder.Name))
		folder.MaxTimestamp, _ = findMaxTimestamp(filepath.Join(data, folder.Name))
		found = append(found, folder)
	}
	if len(found) > 0 {
		if err := deleted.update(data); err != nil {
			return nil, err
		}
	}
	for i := range found {
		found[i].TopicDeleted = deleted.ids[found[i].TopicID]
	}
	return found, nil
}

// readTopicID returns nothing for a replica whose broker died before it had written the id.
func readTopicID(folder string) (string, error) {
	text, err := os.ReadFile(filepath.Join(folder, "partition.metadata"))
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	_, id, _ := strings.Cut(string(text), "topic_id:")
	return strings.TrimSpace(id), err
}

// segments are the files with records. Indexes are small, and the newest ones are sparse files that only look large.
func segments(folder string) ([]fs.DirEntry, error) {
	entries, err := os.ReadDir(folder)
	var found []fs.DirEntry
	for _, entry := range entries {
		if entry.Type().IsRegular() && strings.HasSuffix(entry.Name(), ".log") {
			found = append(found, entry)
		}
	}
	return found, err
}

func sizeOfSegments(folder string) (int64, error) {
	files, err := segments(folder)
	if err != nil {
		return 0, err
	}
	var size int64
	for _, file := range files {
		info, err := file.Info()
		if err != nil {
			return 0, err
		}
		size += info.Size()
	}
	return size, nil
}

// deleteStray deletes a stray folder; one that is gone already is a success.
func deleteStray(data, name string) error {
	if !strayName.MatchString(name) {
		return errors.New(strconv.Quote(name) + " isn't the name of a stray folder")
	}
	folder := filepath.Join(data, name)
	info, err := os.Lstat(folder)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	} else if !info.IsDir() {
		return errors.New(name + " isn't a folder")
	}
	if err := os.Rename(folder, filepath.Join(filepath.Dir(data), beingDeleted)); err != nil {
		return err
	}
	return finishDeletion(data)
}

// finishDeletion removes the folder that is being deleted, if there is one: a container can be killed at any time.
func finishDeletion(data string) error {
	folder := filepath.Join(filepath.Dir(data), beingDeleted)
	info, err := os.Lstat(folder)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	} else if !info.IsDir() {
		return errors.New(folder + " isn't a folder")
	}
	// After a power cut, the folder must not be back in its place with empty segments.
	opened, err := os.Open(data)
	if err != nil {
		return err
	}
	if err := errors.Join(opened.Sync(), opened.Close()); err != nil {
		return err
	}
	files, err := segments(folder)
	if err != nil {
		return err
	}
	// Kafka keeps a stray folder's segments open, so removing them would free nothing until it ends. Indexes aren't
	// truncated, because Kafka has them mapped into its memory.
	for _, file := range files {
		if err := os.Truncate(filepath.Join(folder, file.Name()), 0); err != nil {
			return err
		}
	}
	return os.RemoveAll(folder)
}
