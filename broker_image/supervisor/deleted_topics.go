package main

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

const (
	metadataFolder = "__cluster_metadata-0"
	// The attributes of a batch that is compressed, or that has control records. Neither has a topic's deletion.
	compressedOrControl = 0x07 | 0x20
	// Controllers write at most 8 MiB in a batch.
	largestMetadataBatch = 16 << 20
	topicIDBytes         = 16
)

// The start of a RemoveTopicRecord: the frame's version, the record's type, and its version. The topic's id follows.
var removeTopicRecord = []byte{1, 9, 0}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// deletedTopics has the ids of the topics whose deletion the broker's copy of the metadata log records. Controllers write
// such a record only at a client's request, while a topic is also absent if the controllers went back to a backup.
type deletedTopics struct {
	ids map[string]bool
	// The bytes that have been read of each segment, by its name.
	read map[string]int64
}

// update reads what Kafka has appended since the last call. What it can't read is no evidence, and only keeps folders.
func (d *deletedTopics) update(data string) error {
	folder := filepath.Join(data, metadataFolder)
	files, err := segments(folder)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if d.ids == nil {
		d.ids = map[string]bool{}
	}
	read := map[string]int64{}
	for _, file := range files {
		// After a failure the segment is read from its start next time, because Kafka may have truncated it.
		if end, err := d.readSegment(filepath.Join(folder, file.Name()), d.read[file.Name()]); err == nil {
			read[file.Name()] = end
		}
	}
	d.read = read
	return nil
}

// readSegment reads the batches from a position on, and returns the position after them.
func (d *deletedTopics) readSegment(path string, position int64) (int64, error) {
	segment, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer segment.Close()
	info, err := segment.Stat()
	if err != nil {
		return 0, err
	}
	if position > info.Size() {
		position = 0
	}
	reader := bufio.NewReaderSize(io.NewSectionReader(segment, position, info.Size()-position), 1<<16)
	for position < info.Size() {
		header, err := readHeader(reader, min(info.Size()-position, largestMetadataBatch))
		if err != nil {
			return 0, err
		}
		records := make([]byte, header.size()-headerBytes)
		if _, err := io.ReadFull(reader, records); err != nil {
			return 0, err
		}
		checksum := crc32.Update(crc32.Checksum(header[attributesAt:], castagnoli), castagnoli, records)
		if checksum != binary.BigEndian.Uint32(header[checksumAt:]) {
			return 0, errNoBatch
		}
		if binary.BigEndian.Uint16(header[attributesAt:])&compressedOrControl == 0 {
			d.readRecords(records)
		}
		position += header.size()
	}
	return position, nil
}

func (d *deletedTopics) readRecords(records []byte) {
	for len(records) > 0 {
		var record []byte
		record, records = cutField(records)
		id, isRemoval := bytes.CutPrefix(readValue(record), removeTopicRecord)
		if isRemoval && len(id) >= topicIDBytes {
			d.ids[base64.RawURLEncoding.EncodeToString(id[:topicIDBytes])] = true
		}
	}
}

// readValue returns a record's value, which follows its attributes, its timestamp, its offset and its key.
func readValue(record []byte) []byte {
	if len(record) == 0 {
		return nil
	}
	_, rest := cutNumber(record[1:])
	_, rest = cutNumber(rest)
	_, rest = cutField(rest)
	value, _ := cutField(rest)
	return value
}

// cutField splits off bytes that follow their length, which is -1 for null. Nothing remains of malformed data.
func cutField(data []byte) (field, rest []byte) {
	length, rest := cutNumber(data)
	if length == -1 {
		return nil, rest
	}
	if length < 0 || length > int64(len(rest)) {
		return nil, nil
	}
	return rest[:length], rest[length:]
}

// cutNumber splits off a number of variable length. Nothing remains of malformed data.
func cutNumber(data []byte) (int64, []byte) {
	number, length := binary.Varint(data)
	if length <= 0 {
		return 0, nil
	}
	return number, data[length:]
}
