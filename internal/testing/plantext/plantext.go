// Package plantext reads the plan that "etcdha recover" prints, as a user would. Tests compare what it says with what happens.
package plantext

import (
	"regexp"
	"strconv"
	"strings"
	"time"
)

var (
	stepGroup = regexp.MustCompile(`(?m)^On (.*?): ((?:.*;\n)*.*)`)
	separator = regexp.MustCompile(`;\s+`)
	lossLine  = regexp.MustCompile(`Writes after (?:(?:([\d-]+) )?([\d:]+) UTC \(revision (\d+)|revision (\d+) \(time unknown)\) may be lost`)
)

// Steps returns each step of the plans in an output, as in "On cp1, cp2: stop etcd".
func Steps(printed string) (all []string) {
	for _, group := range stepGroup.FindAllStringSubmatch(printed, -1) {
		for hosts := range strings.SplitSeq(group[1], ", then ") {
			for _, action := range separator.Split(group[2], -1) {
				all = append(all, "On "+hosts+": "+action)
			}
		}
	}
	return all
}

// A Loss is the claim that only writes after a revision and after a time may be lost.
type Loss struct {
	Revision int64
	Time     time.Time // zero if the output calls it unknown
}

// Losses returns the claims in an output that was printed less than 12 hours before now.
func Losses(printed string, now time.Time) (all []Loss, err error) {
	for _, match := range lossLine.FindAllStringSubmatch(printed, -1) {
		var loss Loss
		loss.Revision, err = strconv.ParseInt(match[3]+match[4], 10, 64)
		if err != nil {
			return nil, err
		}

		loss.Time, err = parseTime(match[1], match[2], now)
		if err != nil {
			return nil, err
		}
		all = append(all, loss)
	}
	return all, nil
}

func parseTime(date, clock string, now time.Time) (time.Time, error) {
	switch {
	case clock == "":
		return time.Time{}, nil
	case date != "":
		return time.Parse(time.DateTime, date+" "+clock)
	}

	at, err := time.Parse(time.DateTime, now.UTC().Format(time.DateOnly)+" "+clock)
	if at.Sub(now) > 12*time.Hour { // midnight has passed since the output
		at = at.AddDate(0, 0, -1)
	}
	return at, err
}
