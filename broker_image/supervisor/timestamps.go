package main

import (
	"encoding/binary"
	"errors"
	"io"
	"os"
	"path/filepath"
	"sort"
	"strings"
)

// An entry of a time index has a timestamp with eight bytes, and a relative offset with four.
const timeEntryBytes = 12

var errNoTimestamp = errors.New("the segment's greatest timestamp isn't known")

// findMaxTimestamp returns the greatest timestamp in a log, in milliseconds, and nil for an empty log. Producers choose
// timestamps, so any segment may have it. It is an error if one segment's greatest timestamp isn't known.
func findMaxTimestamp(folder string) (*int64, error) {
	files, err := segments(folder)
	if err != nil {
		return nil, err
	}
	var greatest *int64
	for _, file := range files {
		info, err := file.Info()
		if err != nil {
			return nil, err
		}
		if info.Size() == 0 {
			continue
		}
		timestamp, err := readMaxTimestamp(filepath.Join(folder, info.Name()), info.Size())
		if err != nil {
			return nil, err
		}
		if greatest == nil || timestamp > *greatest {
			greatest = &timestamp
		}
	}
	return greatest, nil
}

// readMaxTimestamp reads only the end of a segment. Whenever Kafka adds a batch to the offset index, it adds the
// greatest timestamp so far to the time index, so that index covers all earlier batches.
func readMaxTimestamp(path string, size int64) (int64, error) {
	base := strings.TrimSuffix(path, ".log")
	position := findLastIndexedPosition(base+".index", size)
	greatest := int64(-1)
	if position > 0 {
		var err error
		if greatest, err = readLastIndexedTime(base + ".timeindex"); err != nil {
			return 0, err
		}
	}
	segment, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer segment.Close()
	for position < size {
		header, err := readHeader(io.NewSectionReader(segment, position, headerBytes), size-position)
		if err != nil {
			return 0, err
		}
		if header.maxTimestamp() < 0 {
			return 0, errNoTimestamp
		}
		if header.maxTimestamp() > greatest {
			greatest = header.maxTimestamp()
		}
		position += header.size()
	}
	return greatest, nil
}

// readLastIndexedTime returns the last timestamp of a time index, which is its greatest.
func readLastIndexedTime(path string) (int64, error) {
	index, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer index.Close()
	info, err := index.Stat()
	if err != nil {
		return 0, err
	}
	var failure error
	readTime := func(entry int) int64 {
		var data [8]byte
		if _, err := index.ReadAt(data[:], int64(entry)*timeEntryBytes); err != nil {
			failure = err
		}
		return int64(binary.BigEndian.Uint64(data[:]))
	}
	// Kafka fills the index of an open segment up with zeros.
	used := sort.Search(int(info.Size()/timeEntryBytes), func(entry int) bool { return readTime(entry) == 0 })
	if used == 0 || info.Size()%timeEntryBytes != 0 {
		return 0, errNoTimestamp
	}
	last := readTime(used - 1)
	if last < 0 {
		return 0, errNoTimestamp
	}
	return last, failure
}
