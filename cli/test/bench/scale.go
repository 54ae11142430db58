package bench

import "fmt"

// scaleSection repeats the loads of 50 clients with other numbers of partitions. All clients use one
// address: 50 of them couldn't cover 200 partitions if each kept to one.
func scaleSection(o *Options) Section {
	s := Section{
		Name: "scale", About: "3 nodes, 3 replicas, all through one node, with few and many partitions",
		Needs: []string{"redis"},
	}
	pipelinedWrites := map[int]float64{16: 0.7, 200: 0.4} // the aims
	var routes []*redisRoute
	for _, partitions := range []int{1, 16, 200} {
		z := newZankvLocal(o, fmt.Sprint("scale", partitions), 3, 3)
		z.partitions = partitions
		s.Systems, routes = append(s.Systems, z), append(routes, z.forward)
		for _, l := range loads {
			if l.clients == 1 {
				continue
			}
			m := z.forward.measurement(l)
			s.Measurements = append(s.Measurements, m)
			s.Rows = append(s.Rows, Row{
				What: fmt.Sprintf("partitions %d: %s, /s", partitions, what(l)),
				Of:   m.Name + ".rps", Over: "redis." + l.String() + ".rps",
			})
			if partitions > 1 {
				one := routes[0].measurement(l)
				row := Row{What: "  against 1 partition", Of: m.Name + ".rps", Over: one.Name + ".rps"}
				if l.command == "SET" && l.pipeline > 1 {
					row.AtLeast = pipelinedWrites[partitions]
				}
				s.Rows = append(s.Rows, row)
			}
		}
	}
	s.Prepare = fillAll(routes...)
	return s
}
