<?php
// Sends its input to each node as one pipeline: pipeline.php LIBRARY HOST:PORT... See ../README.md.
require 'Predis/autoload.php';

$lines = file('php://stdin', FILE_IGNORE_NEW_LINES);
$native = $argv[1] === 'phpredis';
foreach (array_slice($argv, 2) as $address) {
    if ($native) {
        [$host, $port] = explode(':', $address);
        $client = new Redis();
        $client->connect($host, (int) $port);
    } else {
        $client = new Predis\Client("tcp://$address");
    }
    $pipeline = $client->pipeline();
    foreach ($lines as $line) {
        $args = explode(' ', $line);
        $name = array_shift($args);
        $pipeline->$name(...$args);
    }
    foreach ($native ? $pipeline->exec() : $pipeline->execute() as $reply) {
        echo $reply === true ? 'OK' : $reply, "\n";
    }
}
