package main

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sort"
	"strings"
)

// Positions in the header of a record batch, in Kafka's message format 2.
const (
	lengthAt          = 8
	lengthEnd         = 12
	magicAt           = 16
	checksumAt        = 17
	attributesAt      = 21
	lastOffsetDeltaAt = 23
	maxTimestampAt    = 35
	headerBytes       = 61
)

// An entry of an offset index has a relative offset and a position in the segment, with four bytes each.
const indexEntryBytes = 8

var errNoBatch = errors.New("the segment has no complete record batch here")

type batchHeader [headerBytes]byte

// size is the number of bytes of the whole batch.
func (h *batchHeader) size() int64 {
	return lengthEnd + int64(int32(binary.BigEndian.Uint32(h[lengthAt:])))
}

func (h *batchHeader) baseOffset() int64 {
	return int64(binary.BigEndian.Uint64(h[:]))
}

func (h *batchHeader) lastOffset() int64 {
	return h.baseOffset() + int64(int32(binary.BigEndian.Uint32(h[lastOffsetDeltaAt:])))
}

// maxTimestamp is negative if no record of the batch has a timestamp.
func (h *batchHeader) maxTimestamp() int64 {
	return int64(binary.BigEndian.Uint64(h[maxTimestampAt:]))
}

// readHeader reads the header of a batch that has to end within the given number of bytes.
func readHeader(reader io.Reader, left int64) (*batchHeader, error) {
	var header batchHeader
	if _, err := io.ReadFull(reader, header[:]); err != nil {
		return nil, err
	}
	fits := header.size() >= headerBytes && header.size() <= left
	hasOffsets := header.baseOffset() >= 0 && header.lastOffset() >= header.baseOffset()
	if header[magicAt] != 2 || !fits || !hasOffsets {
		return nil, errNoBatch
	}
	return &header, nil
}

// lastBatch is what the operator looks for in the live partition. The header includes the checksum of the records.
type lastBatch struct {
	LastOffset int64  `json:"lastOffset"`
	Bytes      int64  `json:"bytes"`
	Header     string `json:"header"`
}

// findLastBatch returns the batch with which a log ends, and nil for an empty log.
//
// Kafka has cut off a torn batch before it renames a folder. So a segment that doesn't end with a batch is damaged, and
// may have records after the last one that can be read. That is an error.
func findLastBatch(folder string) (*lastBatch, error) {
	files, err := segments(folder)
	if err != nil {
		return nil, err
	}
	// Names are offsets with leading zeros. The newest segment is empty if it was only just begun.
	for _, file := range slices.Backward(files) {
		info, err := file.Info()
		if err != nil {
			return nil, err
		}
		if info.Size() > 0 {
			return readLastBatch(filepath.Join(folder, info.Name()), info.Size())
		}
	}
	return nil, nil
}

func readLastBatch(path string, size int64) (*lastBatch, error) {
	segment, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer segment.Close()
	position := findLastIndexedPosition(strings.TrimSuffix(path, ".log")+".index", size)
	previousOffset := int64(-1)
	for {
		header, err := readHeader(io.NewSectionReader(segment, position, headerBytes), size-position)
		if err != nil {
			return nil, err
		}
		if header.baseOffset() <= previousOffset {
			return nil, errNoBatch
		}
		position += header.size()
		if position == size {
			return &lastBatch{header.lastOffset(), header.size(), hex.EncodeToString(header[:])}, nil
		}
		previousOffset = header.lastOffset()
	}
}

// findLastIndexedPosition returns where one of a segment's last batches begins, so that a gigabyte needn't be read. It
// returns 0, the position of the first batch, if the index has no usable entry.
func findLastIndexedPosition(path string, segmentSize int64) int64 {
	index, err := os.Open(path)
	if err != nil {
		return 0
	}
	defer index.Close()
	info, err := index.Stat()
	if err != nil {
		return 0
	}
	readPosition := func(entry int) int64 {
		var data [indexEntryBytes]byte
		if _, err := index.ReadAt(data[:], int64(entry)*indexEntryBytes); err != nil {
			return 0
		}
		return int64(binary.BigEndian.Uint32(data[4:]))
	}
	// Kafka fills the index of an open segment up with zeros.
	used := sort.Search(int(info.Size()/indexEntryBytes), func(entry int) bool {
		position := readPosition(entry)
		return position == 0 || position >= segmentSize
	})
	if used == 0 {
		return 0
	}
	return readPosition(used - 1)
}
