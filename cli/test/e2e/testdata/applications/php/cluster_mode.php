<?php
// Laravel's cache and locks with each of its clients of Redis Cluster, across changes of leaders.
require 'Illuminate/Cache/autoload.php';
require 'Illuminate/Redis/autoload.php';
require 'Predis/autoload.php';

[$host, $port] = explode(':', getenv('ADDRESS'));
$config = ['options' => ['cluster' => 'redis'], 'clusters' => ['default' => [['host' => $host, 'port' => $port]]]];
foreach (['phpredis', 'predis'] as $client) {
    $redis = new Illuminate\Redis\RedisManager(null, $client, $config);
    $cache = new Illuminate\Cache\Repository(new Illuminate\Cache\RedisStore($redis, $client));
    foreach ([1, 2] as $round) {
        $lock = $cache->lock('door', 600);
        $got = [$lock->get()];
        file_get_contents(getenv('MOVE_LEADERS'));
        array_push($got, $cache->lock('door', 600)->get(), $lock->release(), $cache->increment('visits'));
        if ($got !== [true, false, true, $round]) {
            throw new Exception("$client got ".json_encode($got));
        }
    }
}
