# Sends its input to each node as one pipeline: pipeline.rb redis-rb HOST:PORT... See ../README.md.
require 'redis'

commands = $stdin.each_line.map(&:split)
ARGV.drop(1).each do |address|
  client = Redis.new(url: "redis://#{address}")
  puts(client.pipelined { |pipeline| commands.each { |command| pipeline.call(*command) } })
  client.close
end
