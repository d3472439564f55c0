# Reads from a replica that a Sentinel names, as ../node/replicas.mjs does.

require "json"
require "redis"

sentinels = JSON.parse(ENV["SENTINELS"]).map { |host, port| { host: host, port: port } }
options = Redis::VERSION.to_i >= 5 ? { name: "mymaster", role: :replica } : { host: "mymaster", role: :slave }
client = Redis.new(sentinels: sentinels, db: 1, username: "app", password: "word", **options)
$stdout.sync = true
$stdin.each_line(chomp: true) do |key|
  puts "#{client.get(key)} #{client.call("CLIENT", "INFO")[/laddr=\S+:(\d+)/, 1]}"
rescue Redis::BaseError => error
  warn error.inspect
  sleep 0.1
  retry
end
