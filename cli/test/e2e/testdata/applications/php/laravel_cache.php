<?php
// Laravel: its cache and its locks in Redis, with each of its two clients.
require 'Illuminate/Cache/autoload.php';
require 'Illuminate/Redis/autoload.php';
require 'Predis/autoload.php';

function check($got, $want)
{
    if ($got !== $want) {
        throw new Exception('got '.json_encode($got).', want '.json_encode($want));
    }
}

[$host, $port] = explode(':', getenv('ADDRESS'));
foreach (['phpredis', 'predis'] as $client) {
    $redis = new Illuminate\Redis\RedisManager(null, $client, ['default' => ['host' => $host, 'port' => $port, 'database' => 1]]);
    $cache = new Illuminate\Cache\Repository(new Illuminate\Cache\RedisStore($redis, $client));

    check($cache->put('page', ['title' => 'ä'], 60), true);
    check($cache->get('page'), ['title' => 'ä']);
    check([$cache->add('page', 'other', 60), $cache->add('hits', 1, 60), $cache->increment('hits', 4)], [false, true, 5]);
    check($cache->putMany(['a' => 1, 'b' => 'x'], 60), true);
    check($cache->many(['a', 'b', 'c']), ['a' => '1', 'b' => 'x', 'c' => null]);
    check($cache->remember('slow', 60, function () { return 'computed'; }), 'computed');
    $cache->put('short', 'v', 1);
    for ($end = time() + 60; $cache->has('short'); usleep(20000)) {
        check(time() < $end, true);
    }
    $cache->tags(['people', 'authors'])->put('anna', 'A', 60);
    check($cache->tags(['people', 'authors'])->get('anna'), 'A');
    $cache->tags('authors')->flush();
    check($cache->tags(['people', 'authors'])->get('anna'), null);

    $lock = $cache->lock('door', 60);
    check([$lock->get(), $cache->lock('door', 60)->get(), $lock->release(), $cache->lock('door', 60)->get()], [true, false, true, true]);
    $cache->lock('door')->forceRelease();
    check([$cache->forget('page'), $cache->has('page')], [true, false]);

    $entered = 0;
    foreach (range(1, 3) as $request) {
        $redis->throttle("$client:requests")->allow(2)->every(3600)->block(0)->then(function () use (&$entered) { $entered++; }, function () {});
    }
    check($entered, 2);
    $redis->funnel("$client:one")->limit(1)->then(function () use (&$entered) { $entered++; });
    check($entered, 3);
}
