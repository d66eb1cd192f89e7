"""Everyday calls of redis-py. tests/processes/libraries.rs runs this with: PORT plain|cluster 2|3."""

import sys
import time

import redis

port, mode, protocol = sys.argv[1:4]
kind = redis.Redis if mode == "plain" else redis.RedisCluster
client = kind(host="127.0.0.1", port=int(port), protocol=int(protocol), decode_responses=True, client_name="everyday")


def clear():
    """A library reports the loss of its own connection, and an application tries again."""
    for _ in range(100):
        try:
            return client.delete("{t}a", "{t}b", "{t}n", "{t}lock")
        except (redis.RedisError, redis.exceptions.RedisClusterException) as error:
            print(f"redis-py, {mode}: {error!r}", file=sys.stderr)
            time.sleep(0.3)
    sys.exit("no leader is found")


def double(pipeline):
    value = int(pipeline.get("{t}a"))
    pipeline.multi()
    pipeline.set("{t}a", 2 * value)


for _ in sys.stdin:
    clear()
    assert client.mset({"{t}a": 1, "{t}b": "two\r\nlines"})
    assert client.mget("{t}b", "{t}n") == ["two\r\nlines", None]
    assert (client.setnx("{t}a", 2), client.setnx("{t}lock", 2)) == (False, True)
    assert (client.incrby("{t}n", 5), client.incrbyfloat("{t}n", 0.5)) == (5, 5.5)
    assert client.set("{t}lock", "mine", ex=1000)
    assert 900 <= client.ttl("{t}lock") <= 1000
    assert (client.persist("{t}lock"), client.strlen("{t}lock"), client.getdel("{t}lock")) == (True, 4, "mine")
    assert client.pipeline(transaction=True).incr("{t}a").get("{t}a").execute() == [2, "2"]
    client.transaction(double, "{t}a")
    assert client.pipeline(transaction=False).get("{t}a").type("{t}a").exists("other").execute() == ["4", "string", 0]
    assert sorted(client.scan_iter("{t}*", count=1)) == ["{t}a", "{t}b", "{t}n"]
    print("done", flush=True)
