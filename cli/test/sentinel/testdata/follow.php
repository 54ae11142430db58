<?php
// Follows through Sentinel until it is killed: follow.php ROLE Predis. See README.md.
require 'Predis/autoload.php';

$role = $argv[1];
$sentinels = array_map(fn ($address) => "tcp://$address", explode(',', getenv('SENTINELS')));
$connect = fn () => new Predis\Client($sentinels, ['replication' => 'sentinel', 'service' => 'default']);
for ($n = 1, $client = $connect(); ; $n++, usleep(250000)) {
    try {
        if ($role === 'writer') {
            $client->incr("Predis:$n");
            echo "Predis writer $n\n";
        } elseif ($role === 'subscriber') {
            foreach ($client->getClientFor('master')->pubSubLoop(['subscribe' => 'news']) as $message) {
                echo $message->kind === 'message' ? "Predis subscriber $message->payload\n" : '';
            }
        } else {
            while (true) {
                echo 'Predis consumer '.$client->blpop('Predis:queue', 0)[1]."\n";
            }
        }
    } catch (Exception $e) {
        echo "Predis failed $role: {$e->getMessage()}\n";
        $client = $connect(); // the old one has forgotten every Sentinel that failed
    }
}
