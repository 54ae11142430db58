package console

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/bytesize"
)

// The size of a plot in the units of its SVG, which is stretched to fit.
const plotWidth, plotHeight = 1000, 100

// shortestPlot is the period of a driver that has just started. It grows to an hour.
const shortestPlot = 5 * time.Minute

// plot is the data of the template "plot".
type plot struct {
	Title, Top, Middle string
	Period             string
	Lines              []line
	Wide               bool
	// Points is JSON for the script, which shows the values under the pointer: [x, time, a text for each line].
	Points string
}

// line is one figure over time. Path and Area are in SVG's syntax.
type line struct{ Name, Latest, Path, Area string }

// figure is one number of each sample.
type figure struct {
	name string
	of   func(*sample) float64
}

type plotKind struct {
	title   string
	format  func(float64) string
	top     func(most float64) float64
	figures []figure
}

// lagTitle is the title of the plot that has only the lines of the links and sinks that exist.
const lagTitle = "Lag"

var plotKinds = []plotKind{
	{"Throughput", func(v float64) string { return rate(v) + "/s" }, func(v float64) float64 { return roundUp(max(v, 10)) },
		[]figure{{"commands", func(s *sample) float64 { return s.throughput }}}},
	{"Latency", seconds, func(v float64) float64 { return roundUp(max(v, 0.001)) }, []figure{
		{"p99", func(s *sample) float64 { return s.p99 }}, {"median", func(s *sample) float64 { return s.p50 }},
	}},
	{"Disk", func(v float64) string { return fmt.Sprintf("%.0f%%", 100*v) }, func(float64) float64 { return 1 }, []figure{
		{"fullest node", func(s *sample) float64 { return s.mostDisk }},
		{"mean", func(s *sample) float64 { return s.meanDisk }},
	}},
	{"Memory", bytesize.Text[float64], func(v float64) float64 { return math.Exp2(math.Ceil(math.Log2(max(v, 1<<20)))) }, []figure{
		{"largest node", func(s *sample) float64 { return s.mostMemory }},
		{"mean", func(s *sample) float64 { return s.meanMemory }},
	}},
	{lagTitle, seconds, func(v float64) float64 { return roundUp(max(v, 1)) }, []figure{
		{"to clusters", func(s *sample) float64 { return s.lagOut }},
		{"from clusters", func(s *sample) float64 { return s.lagIn }},
		{"to sinks", func(s *sample) float64 { return s.lagSinks }},
	}},
}

// roundUp returns the next number that is 1, 2 or 5 times a power of ten.
func roundUp(v float64) float64 {
	power := math.Pow(10, math.Floor(math.Log10(v)))
	for _, factor := range []float64{1, 2, 5} {
		if v <= factor*power {
			return factor * power
		}
	}
	return 10 * power
}

// plots draws the samples, which were taken at the given interval.
func plots(points []sample, now time.Time, every time.Duration) (all []plot) {
	if len(points) == 0 {
		return nil
	}
	period := min(max(now.Sub(points[0].at), shortestPlot), plotted)
	for _, kind := range plotKinds {
		if kind.title == lagTitle {
			kind.figures = slices.DeleteFunc(slices.Clone(kind.figures), func(f figure) bool {
				return !slices.ContainsFunc(points, func(s sample) bool { return !math.IsNaN(f.of(&s)) })
			})
		}
		if len(kind.figures) > 0 {
			all = append(all, kind.plot(points, now, period, every))
		}
	}
	return all
}

func (kind plotKind) plot(points []sample, now time.Time, period, every time.Duration) plot {
	xOf := func(s *sample) float64 { return plotWidth * (1 - now.Sub(s.at).Seconds()/period.Seconds()) }
	most := 0.0
	var shown [][]any
	for i := range points {
		s := &points[i]
		point := []any{math.Round(10*xOf(s)) / 10, s.at.UTC().Format(time.TimeOnly)}
		for _, f := range kind.figures {
			if point = append(point, kind.text(f.of(s))); f.of(s) > most {
				most = f.of(s)
			}
		}
		shown = append(shown, point)
	}
	top := kind.top(most)
	encoded, _ := json.Marshal(shown) // finite numbers and strings
	p := plot{
		Title: kind.title, Top: kind.format(top), Middle: kind.format(top / 2), Period: seconds(period.Seconds()),
		Wide: kind.title == lagTitle, Points: string(encoded),
	}
	for _, f := range kind.figures {
		l := draw(points, f, every, func(s *sample) (x, y float64) { return xOf(s), plotHeight * (1 - f.of(s)/top) })
		l.Latest = kind.text(f.of(&points[len(points)-1]))
		p.Lines = append(p.Lines, l)
	}
	return p
}

func (kind plotKind) text(v float64) string {
	if math.IsNaN(v) {
		return "–"
	}
	return kind.format(v)
}

// draw leaves a gap in the line where the figure isn't known, or where samples are missing.
func draw(points []sample, f figure, every time.Duration, place func(*sample) (x, y float64)) line {
	var path, area strings.Builder
	drawing := false
	lift := func() {
		if drawing {
			fmt.Fprintf(&area, "V%dZ", plotHeight)
		}
		drawing = false
	}
	for i := range points {
		unknown := math.IsNaN(f.of(&points[i]))
		if unknown || i > 0 && points[i].at.Sub(points[i-1].at) > 2*every+askWithin {
			lift()
		}
		if unknown {
			continue
		}
		x, y := place(&points[i])
		if !drawing {
			fmt.Fprintf(&path, "M%.1f %.1f", x, y)
			fmt.Fprintf(&area, "M%.1f %d", x, plotHeight)
		}
		fmt.Fprintf(&path, "L%.1f %.1f", x, y) // a single point becomes a dot
		fmt.Fprintf(&area, "L%.1f %.1f", x, y)
		drawing = true
	}
	lift()
	return line{Name: f.name, Path: path.String(), Area: area.String()}
}
