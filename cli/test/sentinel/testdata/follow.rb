# Follows through Sentinel until it is killed: follow.rb ROLE,... LIBRARY. See README.md.
require 'redis'
require 'sidekiq'

LIBRARY = $PROGRAM_NAME == __FILE__ ? ARGV[1] : 'Sidekiq'
SENTINELS = ENV['SENTINELS'].split(',').map { |a| a.split(':') }.map { |host, port| { host: host, port: port.to_i } }
OPTIONS = { url: 'redis://default', sentinels: SENTINELS }.freeze

def say(text)
  $stdout.syswrite("#{LIBRARY} #{text}\n")
end

# Yields 1, 2, 3 and so on.
def repeat(role)
  1.step do |n|
    begin
      yield n
    rescue StandardError => e
      say("failed #{role}: #{e.inspect}")
    end
    sleep 0.25
  end
end

class Report
  include Sidekiq::Worker

  def perform(number)
    say("consumer #{number}")
  end
end

Sidekiq.configure_client { |config| config.redis = OPTIONS.dup }
Sidekiq.configure_server { |config| config.redis = OPTIONS.dup }

if LIBRARY == 'redis-rb'
  writer, subscriber, consumer = Array.new(3) { Redis.new(OPTIONS) }
  Thread.new { repeat('subscriber') { subscriber.subscribe('news') { |on| on.message { |_, n| say("subscriber #{n}") } } } }
  Thread.new { repeat('consumer') { loop { say("consumer #{consumer.blpop('redis-rb:queue').last}") } } }
  repeat('writer') { |n| say("writer #{n}") if writer.incr("redis-rb:#{n}") }
elsif $PROGRAM_NAME == __FILE__
  exec('sidekiq', '-r', File.expand_path(__FILE__)) if ARGV[0] == 'consumer'
  repeat('writer') { |n| say("writer #{n}") if Report.perform_async(n) }
end
