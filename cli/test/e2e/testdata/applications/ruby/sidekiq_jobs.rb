# Sidekiq: a worker process runs a job, one that fails at first, and a scheduled one.
require 'sidekiq'
require 'sidekiq/api'

Sidekiq.configure_client { |config| config.redis = { url: "redis://#{ENV['ADDRESS']}/1" } }
Sidekiq.configure_server do |config|
  config.redis = { url: "redis://#{ENV['ADDRESS']}/1" }
  config.options[:poll_interval_average] = 0.2 # seconds between looks for scheduled jobs
end

class Double
  include Sidekiq::Worker

  def perform(number, fails = false)
    Sidekiq.redis do |redis|
      raise 'as it should' if fails && redis.incr('sidekiq:tries') == 1
      redis.rpush('sidekiq:results', 2 * number)
    end
  end
end

if $PROGRAM_NAME == __FILE__
  result = -> { Sidekiq.redis { |redis| redis.blpop('sidekiq:results', timeout: 60) }&.last&.to_i }
  check = ->(got, want) { raise "got #{got.inspect}, want #{want.inspect}" unless got == want }

  began = Time.now
  Double.perform_in(1, 4)
  check.(Sidekiq::ScheduledSet.new.size, 1)
  Double.perform_async(21)
  check.(Sidekiq::Queue.new.size, 1)
  worker = spawn('sidekiq', '-r', File.expand_path(__FILE__), '-c', '2', out: :err)
  begin
    check.(result.(), 42)
    check.(result.(), 8)
    raise 'the scheduled job came early' if Time.now - began < 1
    Double.perform_async(3, true)
    sleep 0.02 while Sidekiq::RetrySet.new.size.zero?
    Sidekiq::RetrySet.new.retry_all # else it waits for some seconds
    check.(result.(), 6)
    check.(Sidekiq::ProcessSet.new.size, 1)
  ensure
    Process.kill('TERM', worker)
    Process.wait(worker)
  end
  check.($?.exitstatus, 0)
  stats = Sidekiq::Stats.new
  check.([stats.processed, stats.failed, stats.enqueued, stats.scheduled_size], [4, 1, 0, 0])
end
