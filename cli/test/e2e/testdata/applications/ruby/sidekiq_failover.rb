# Sidekiq with its default settings, as the worker or the producer of TestJobsOutliveLeaders.
require 'sidekiq'

ENV['REDIS_URL'] = "redis://#{ENV['ADDRESS']}"

class Report
  include Sidekiq::Worker

  def perform(number)
    File.write(ENV['REPORTS'], "#{number}\n", mode: 'a')
  end
end

if $PROGRAM_NAME == __FILE__
  exec('sidekiq', '-r', File.expand_path(__FILE__)) if ARGV[0] == 'work'

  $stdout.sync = true
  $stdin.each_line do |line|
    Report.perform_async(Integer(line))
    puts 'ok'
  rescue StandardError => e
    puts e.message.inspect
  end
end
