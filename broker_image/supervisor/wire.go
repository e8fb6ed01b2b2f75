package main

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"time"
)

const (
	clientID        = "sluice-last-will" // this name is released, and kafka/broker_fencing.py uses it too
	longestResponse = 1 << 16
	longestAnswer   = 2 * time.Second
)

// exchange sends version 0 of a request and returns the body of its answer.
func exchange(connection net.Conn, key uint16, flexible bool, body []byte) ([]byte, error) {
	frame := make([]byte, 4, 64+len(body))
	frame = binary.BigEndian.AppendUint16(frame, key)
	frame = binary.BigEndian.AppendUint16(frame, 0) // version
	frame = binary.BigEndian.AppendUint32(frame, 0) // correlation id: one request at a time
	frame = appendString(frame, clientID)
	head := 4
	if flexible { // tagged fields, of which there are none
		frame = append(frame, 0)
		head++
	}
	frame = append(frame, body...)
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
	if err := connection.SetDeadline(time.Now().Add(longestAnswer)); err != nil {
		return nil, err
	}
	if _, err := connection.Write(frame); err != nil {
		return nil, err
	}
	var size [4]byte
	if _, err := io.ReadFull(connection, size[:]); err != nil {
		return nil, err
	}
	length := binary.BigEndian.Uint32(size[:])
	if length < uint32(head) || length > longestResponse {
		return nil, fmt.Errorf("an answer of %d bytes", length)
	}
	answer := make([]byte, length)
	if _, err := io.ReadFull(connection, answer); err != nil {
		return nil, err
	}
	return answer[head:], nil
}

func appendString(data []byte, text string) []byte {
	return append(binary.BigEndian.AppendUint16(data, uint16(len(text))), text...)
}
