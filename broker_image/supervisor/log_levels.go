package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

const (
	// The file with a line logger=LEVEL for each entry of spec.logging.levels. It is missing if there are none.
	levelsVariable      = "SLUICE_LOG_LEVELS"
	configurationOption = "-Dlog4j2.configurationFile="
	// The operator asks Kafka for this logger, to find out whether the image applies levels (plan/cluster/config/log_levels.py).
	supportMarker = "sluice.levels"
	levelsSeconds = 2
)

var (
	namedLogger = regexp.MustCompile(`(?m)^logger\.([^.\s]+)\.name\s*=\s*(\S+)\s*$`)
	levelLine   = regexp.MustCompile(`(?m)^([\w.$-]+)=([A-Z]+)$`)
)

// logConfiguration is a copy of the image's configuration of Log4j, with the levels added. Log4j reloads the copy.
//
// Log4j can't watch the mounted file itself. It ignores a file that is missing at its start, and the kubelet rewrites
// all files of a volume when one of them changes, while each reload discards the levels that were set by hand.
type logConfiguration struct{ original, levels, copy, written string }

// followLogLevels returns the command with the copy in place of the image's configuration, and keeps the copy up to
// date. If the copy can't be written, Kafka runs with the image's configuration.
func followLogLevels(command []string) []string {
	levels := os.Getenv(levelsVariable)
	option := slices.IndexFunc(command, func(word string) bool { return strings.HasPrefix(word, configurationOption) })
	if levels == "" || option < 0 {
		return command
	}
	configuration := logConfiguration{
		original: strings.TrimPrefix(command[option], configurationOption),
		levels:   levels,
		copy:     filepath.Join(os.TempDir(), "sluice-log4j2.properties"),
	}
	if err := configuration.update(); err != nil {
		say("Kafka starts without the levels of spec.logging: %v", err)
		return command
	}
	command = slices.Clone(command)
	command[option] = configurationOption + configuration.copy
	go func() {
		failing := false
		for range time.Tick(levelsSeconds * time.Second) {
			err := configuration.update()
			if err != nil && !failing {
				say("the levels of spec.logging can't be applied: %v", err)
			}
			failing = err != nil
		}
	}()
	return command
}

// update replaces the copy if its content has to change.
func (c *logConfiguration) update() error {
	original, err := os.ReadFile(c.original)
	if err != nil {
		return err
	}
	levels, err := os.ReadFile(c.levels)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	text := withLevels(string(original), string(levels))
	if text == c.written {
		return nil
	}
	// Log4j must never read half a file.
	if err := os.WriteFile(c.copy+".new", []byte(text), 0o600); err != nil {
		return err
	}
	if err := os.Rename(c.copy+".new", c.copy); err != nil {
		return err
	}
	c.written = text
	return nil
}

// withLevels appends the levels to a configuration in the format of properties, where a key's last value counts.
func withLevels(original, levels string) string {
	// A logger that the image configures keeps its entry, and with it its appenders.
	keys := map[string]string{"root": "rootLogger"}
	for _, found := range namedLogger.FindAllStringSubmatch(original, -1) {
		keys[found[2]] = "logger." + found[1]
	}
	var text strings.Builder
	fmt.Fprintf(&text, "%s\nmonitorInterval = %d\n", original, levelsSeconds)
	for number, found := range levelLine.FindAllStringSubmatch(supportMarker+"=INFO\n"+levels, -1) {
		name, level := found[1], found[2]
		if _, known := keys[name]; !known {
			keys[name] = fmt.Sprintf("logger.sluice%d", number)
			fmt.Fprintf(&text, "%s.name = %s\n", keys[name], name)
		}
		fmt.Fprintf(&text, "%s.level = %s\n", keys[name], level)
	}
	return text.String()
}
