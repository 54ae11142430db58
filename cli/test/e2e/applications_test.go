package e2e

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/hibiken/asynq"

	"github.com/zankv/zankv/cli/test/processes"
)

// application is a program that uses an application as its users do. Its exit code tells whether
// that worked.
type application struct {
	program string // in testdata/applications
	env     string
	line    []string // the command line, before the program
}

// command returns the program's command for a server, with further variables in its environment.
func (a application) command(ctx context.Context, addr string, env ...string) *exec.Cmd {
	args := slices.Concat(a.line[1:], []string{filepath.Join("testdata", "applications", a.program)})
	cmd := exec.CommandContext(ctx, a.line[0], args...)
	cmd.Env = append(os.Environ(), a.env, "ADDRESS="+addr, "PYTHONDONTWRITEBYTECODE=1")
	cmd.Env = append(cmd.Env, env...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // with the workers that it starts
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	return cmd
}

// run runs the program to its end.
func (a application) run(t *testing.T, addr string, env ...string) {
	t.Helper()
	if out, err := a.command(boundedForPrograms(t), addr, env...).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// TestApplications runs applications that use Redis, as they come, with nothing changed but the
// address. They share one namespace of one partition, as `make run` starts it.
func TestApplications(t *testing.T) {
	home := installedClients(t)
	addr := startLocal(t, dataDir(t), 3, 1).Addr(processes.NamespacePort, 0)
	python, node := "PYTHONPATH="+filepath.Join(home, "python"), "NODE_PATH="+filepath.Join(home, "node", "node_modules")
	java := processes.JavaLine(home)
	applications := []application{
		{"python/celery_tasks.py", python, []string{"python3"}},
		{"python/rq_jobs.py", python, []string{"python3"}},
		{"python/arq_jobs.py", python, []string{"python3"}},
		{"python/django_cache.py", python, []string{"python3"}},
		{"python/redis_lock.py", python, []string{"python3"}},
		{"python/limits_rate.py", python, []string{"python3"}},
		{"node/bullmq.js", node, []string{"node"}},
		{"node/socketio.js", node, []string{"node"}},
		{"node/ratelimit.js", node, []string{"node"}},
		{"java/RedissonObjects.java", "CLASSPATH=", java},
		{"java/RedissonQueues.java", "CLASSPATH=", java},
		{"java/SpringSessions.java", "CLASSPATH=", java},
	}
	if processes.HasRubyAndPHP() {
		applications = append(applications, application{"ruby/sidekiq_jobs.rb", "", []string{"ruby"}}, application{"php/laravel_cache.php", "", []string{"php"}})
	}
	// It runs first, because its script can hold the partition's writes for longer than other clients wait.
	drain := application{"node/bullmq_drain.js", node, []string{"node"}}
	t.Run(drain.program, func(t *testing.T) { drain.run(t, addr) })
	for _, a := range applications {
		t.Run(a.program, func(t *testing.T) {
			t.Parallel()
			a.run(t, addr)
		})
	}
	t.Run("asynq", func(t *testing.T) {
		t.Parallel()
		asynqTasks(t, asynq.RedisClientOpt{Addr: addr}, func() {})
	})
	t.Run("rueidis", func(t *testing.T) { rueidisCache(t, addr, func() {}) })
}

// installedClients returns the folder with the clients and applications of other languages.
func installedClients(t *testing.T) string {
	t.Helper()
	home, err := processes.InstalledClients(t.Context())
	must(t, "the clients", err)
	return home
}
