"""The port, driven by the client that programs use, in both versions of the protocol."""

import logging
import threading
import time
import unittest

import redis

from server import Server, WithServer

# In version 3 the client asks for a feature of another server first, and complains in the log.
logging.disable(logging.WARNING)


class Protocol(WithServer):
    version = 2

    def setUp(self):
        self.redis = redis.Redis(port=self.server.port, protocol=self.version)
        self.redis.flushdb()
        self.began = time.time()

    def tearDown(self):
        self.redis.close()

    def refused(self, text, *command):
        with self.assertRaises(redis.ResponseError) as caught:
            self.redis.execute_command(*command)
        self.assertIn(text, str(caught.exception))

    def expires_in(self, key, seconds):
        """Asserts that the TTL of the key is `seconds`, less at most the time that this test has taken."""
        ttl = self.redis.ttl(key)
        self.assertIn(ttl, range(seconds - 1 - int(time.time() - self.began), seconds + 1))

    def test_connection(self):
        r = self.redis
        self.assertTrue(r.ping())
        self.assertEqual(r.echo("hello"), b"hello")
        self.assertTrue(r.execute_command("SELECT", 0))
        self.refused("DB index is out of range", "SELECT", 1)
        self.assertTrue(r.client_setname("tester"))
        self.assertEqual(r.client_getname() in ("tester", b"tester"), True)
        self.assertGreater(r.client_id(), 0)
        self.assertEqual(r.client_info()["name"], "tester")
        self.assertIn(b"get", [name.encode() for name in r.command()])
        self.assertGreater(r.command_count(), 40)

    def test_values_are_bytes(self):
        r = self.redis
        for value in [b"", b"data", b"\x00\xff\r\n", "ünï".encode(), b"x" * 100_000]:
            self.assertTrue(r.set(b"key\xff\r\n", value))
            self.assertEqual(r.get(b"key\xff\r\n"), value)
            self.assertEqual(r.strlen(b"key\xff\r\n"), len(value))
        self.assertIsNone(r.get("missing"))
        self.assertEqual(r.strlen("missing"), 0)

    def test_publish_and_subscribe(self):
        r = self.redis
        pubsub = r.pubsub()
        pubsub.subscribe("news", b"\xff")
        pubsub.psubscribe("n[ew]*")
        confirmed = [pubsub.get_message(timeout=10) for _ in range(3)]
        self.assertEqual([(it["type"], it["data"]) for it in confirmed], [("subscribe", 1), ("subscribe", 2), ("psubscribe", 3)])
        self.assertEqual(r.publish("news", "hello"), 2)
        self.assertEqual(r.publish("nowhere", "hello"), 0)
        received = [pubsub.get_message(timeout=10) for _ in range(2)]
        self.assertEqual([(it["type"], it["channel"], it["data"]) for it in received], [("message", b"news", b"hello"), ("pmessage", b"news", b"hello")])
        self.assertEqual(r.pubsub_numsub("news", "other"), [(b"news", 1), (b"other", 0)])
        self.assertEqual(sorted(r.pubsub_channels()), [b"news", b"\xff"])
        self.assertEqual(r.pubsub_numpat(), 1)
        # In a transaction, once and after its writes.
        with r.pipeline() as pipe:
            self.assertEqual(pipe.set("a", 1).publish("news", "changed").execute(), [True, 2])
        self.assertEqual([pubsub.get_message(timeout=10)["data"] for _ in range(2)], [b"changed"] * 2)
        pubsub.punsubscribe()
        pubsub.unsubscribe("news")
        self.assertEqual([pubsub.get_message(timeout=10)["type"] for _ in range(2)], ["punsubscribe", "unsubscribe"])
        r.publish("news", "unheard")
        r.publish(b"\xff", "last")
        self.assertEqual(pubsub.get_message(timeout=10)["data"], b"last")
        pubsub.close()

    def test_clients_are_listed_paused_and_closed(self):
        r = self.redis
        with redis.Redis(port=self.server.port, client_name="other", single_connection_client=True) as other:
            self.assertTrue(other.ping())
            found = next(it for it in r.client_list() if it["name"] == "other")
            r.client_pause(10_000)
            self.assertTrue(other.ping())
            began = time.monotonic()
            threading.Timer(0.1, r.client_unpause).start()
            other.get("a")
            self.assertGreater(time.monotonic() - began, 0.09)
            self.assertEqual([it["name"] for it in r.execute_command("CLIENT LIST", "ID", found["id"], 999_999)], ["other"])
            kill_twice = r.pipeline(transaction=False).client_kill_filter(_id=found["id"]).client_kill_filter(_id=found["id"])
            self.assertEqual(kill_twice.client_list(client_id=[found["id"]]).execute(), [1, 0, []])
        self.refused("No such client", "CLIENT", "KILL", "127.0.0.1:1")
        self.assertEqual(r.wait(1, 10), 0)

    def test_changes_of_keys_are_messages_if_that_is_wanted(self):
        r = self.redis
        changes = r.pipeline(transaction=False)
        for events in ["K", "KEA"]:
            changes.config_set("notify-keyspace-events", events)
        self.assertEqual(changes.execute(), [True, True])
        self.assertEqual(r.config_get("notify*"), {"notify-keyspace-events": "AKE"})
        pubsub = r.pubsub()
        pubsub.psubscribe("__key*__:*")
        self.assertEqual(pubsub.get_message(timeout=10)["type"], "psubscribe")
        r.set("a", 1)
        r.expire("a", 100)
        r.persist("a")
        r.delete("a")
        # Under load, a value with less time may be over before it is written: then there is nothing to tell.
        r.set("b", 1, px=500)
        heard = []
        while len(heard) < 12:
            message = pubsub.get_message(timeout=10)
            heard.append((message["channel"].decode(), message["data"].decode()))
        events = ["set", "expire", "persist", "del"]
        expected = [("a", event) for event in events] + [("b", "set"), ("b", "expired")]
        self.assertEqual([it for it in heard if "space" in it[0]], [(f"__keyspace@0__:{k}", e) for k, e in expected])
        self.assertEqual([it for it in heard if "event" in it[0]], [(f"__keyevent@0__:{e}", k) for k, e in expected])
        pubsub.close()
        self.assertTrue(r.config_set("notify-keyspace-events", ""))

    def test_options_that_are_set_before_the_start_stay(self):
        r = self.redis
        self.assertEqual(r.config_get("maxclients"), {"maxclients": "10000"})
        self.assertTrue(r.config_set("save", ""))
        self.refused("before the start", "CONFIG", "SET", "maxclients", 5)
        self.refused("Unknown option", "CONFIG", "SET", "nonsense", 5)
        self.refused("event class", "CONFIG", "SET", "notify-keyspace-events", "q")
        found = next(it for it in r.client_list() if it["cmd"] == "client")
        self.assertEqual((found["flags"], found["resp"], found["multi"]), ("N", str(self.version), "-1"))

    def test_common_subsequence(self):
        r = self.redis
        r.mset({"a": "ohmytext", "b": "mynewtext"})
        self.assertEqual(r.lcs("a", "b"), b"mytext")
        self.assertEqual(r.lcs("a", "b", len=True), 6)
        found = r.execute_command("LCS", "a", "b", "IDX", "MINMATCHLEN", 4, "WITHMATCHLEN")
        found = found if isinstance(found, dict) else dict(zip(found[::2], found[1::2]))
        self.assertEqual(found, {b"matches": [[[4, 7], [5, 8], 4]], b"len": 6})

    def test_conditions_of_set(self):
        r = self.redis
        self.assertIsNone(r.set("a", 1, xx=True))
        self.assertTrue(r.set("a", 1, nx=True))
        self.assertIsNone(r.set("a", 2, nx=True))
        self.assertTrue(r.set("a", 3, xx=True))
        self.assertEqual(r.set("a", 4, get=True), b"3")
        self.assertEqual(r.set("a", 5, nx=True, get=True), b"4")
        self.assertEqual(r.get("a"), b"4")
        self.assertIsNone(r.set("new", 1, get=True))
        self.assertEqual(r.setnx("a", 9), False)
        self.assertEqual(r.setnx("b", 9), True)
        self.assertEqual(r.getset("b", 10), b"9")
        self.assertEqual(r.getdel("b"), b"10")
        self.assertIsNone(r.getdel("b"))
        for wrong in [("NX", "XX"), ("EX",), ("EX", "1", "PX", "1"), ("KEEPTTL", "EX", "1"), ("FOO",)]:
            self.refused("syntax error", "SET", "a", "1", *wrong)

    def test_expiry(self):
        r = self.redis
        now = int(time.time())
        self.assertTrue(r.set("a", 1, ex=100))
        self.expires_in("a", 100)
        self.assertTrue(r.set("a", 2, keepttl=True))
        self.assertGreater(r.pttl("a"), 90_000)
        self.assertTrue(r.set("a", 2))
        self.assertEqual(r.ttl("a"), -1)
        self.assertEqual(r.ttl("missing"), -2)
        self.assertTrue(r.expire("a", 100))
        self.assertTrue(r.persist("a"))
        self.assertFalse(r.persist("a"))
        self.assertFalse(r.expire("missing", 10))
        self.assertTrue(r.expireat("a", now + 50))
        self.assertEqual(r.expiretime("a"), now + 50)
        self.assertTrue(r.pexpireat("a", (now + 70) * 1000))
        self.assertEqual(r.expiretime("a"), now + 70)
        self.assertTrue(r.set("b", 1, exat=now + 30))
        self.assertTrue(r.set("c", 1, pxat=(now + 30) * 1000))
        self.assertEqual((r.expiretime("b"), r.expiretime("c")), (now + 30, now + 30))
        self.assertEqual(r.getex("c", persist=True), b"1")
        self.assertEqual(r.ttl("c"), -1)
        self.assertEqual(r.getex("c", ex=20), b"1")
        self.expires_in("c", 20)
        self.assertEqual(r.getex("c"), b"1")
        self.assertIsNone(r.getex("missing"))
        self.assertTrue(r.expire("c", -1))
        self.assertIsNone(r.get("c"))
        self.assertTrue(r.setex("d", 60, "v"))
        self.assertTrue(r.psetex("d", 60_000, "v"))
        for wrong in [("SET", "a", "1", "EX", "0"), ("SETEX", "a", "-1", "v"), ("GETEX", "a", "PX", "0")]:
            self.refused("invalid expire time in", *wrong)
        self.refused("invalid expire time in 'expire'", "EXPIRE", "a", 2**63 - 1)
        self.refused("not an integer", "EXPIRE", "a", "x")
        self.refused("Unsupported option SOON", "EXPIRE", "a", "1", "SOON")

    def test_conditions_of_expire(self):
        r = self.redis
        r.set("a", 1)
        now = int(time.time())
        self.assertFalse(r.expire("a", 100, xx=True))
        self.assertFalse(r.expire("a", 100, gt=True), "a key without an expiry time expires last")
        self.assertTrue(r.expire("a", 100, lt=True))
        self.assertFalse(r.expire("a", 200, nx=True))
        self.assertFalse(r.expire("a", 200, lt=True))
        self.assertTrue(r.expire("a", 200, gt=True, xx=True))
        self.expires_in("a", 200)
        self.assertTrue(r.expireat("a", now + 500))
        self.assertEqual(r.expiretime("a"), now + 500)
        self.assertEqual(r.pexpiretime("a"), (now + 500) * 1000)
        self.assertEqual((r.expiretime("none"), r.persist("a"), r.expiretime("a")), (-2, True, -1))
        self.assertFalse(r.expire("none", 10, nx=True))
        self.assertTrue(r.expire("a", -1, nx=True))
        self.assertIsNone(r.get("a"))
        self.refused("not compatible", "EXPIRE", "a", "1", "NX", "GT")
        self.refused("not compatible", "EXPIRE", "a", "1", "LT", "GT")

    def test_parts_of_a_value(self):
        r = self.redis
        r.set("a", "Hello World", ex=100)
        self.assertEqual([r.getrange("a", *it) for it in [(0, 4), (-5, -1), (3, 1), (6, 99), (-99, 1)]],
                         [b"Hello", b"World", b"", b"World", b"He"])
        self.assertEqual(r.getrange("none", 0, -1), b"")
        self.assertEqual(r.setrange("a", 6, "Redis"), 11)
        self.assertEqual(r.get("a"), b"Hello Redis")
        self.assertGreater(r.ttl("a"), 90)
        self.assertEqual((r.setrange("none", 5, ""), r.exists("none")), (0, 0))
        self.assertEqual((r.setrange("pad", 2, "x"), r.get("pad")), (3, b"\0\0x"))
        self.refused("offset is out of range", "SETRANGE", "a", -1, "x")
        self.refused("a value has at most 16777216 bytes", "SETRANGE", "a", 2**40, "x")

    def test_bits(self):
        r = self.redis
        self.assertEqual([r.setbit("b", 7, 1), r.setbit("b", 7, 1), r.setbit("b", 100, 1)], [0, 1, 0])
        self.assertEqual([r.getbit("b", at) for at in (6, 7, 100, 4_000_000_000)], [0, 1, 1, 0])
        self.assertEqual((r.strlen("b"), r.bitcount("b"), r.bitcount("b", 1, -1)), (13, 2, 1))
        self.assertEqual(r.bitcount("b", 7, 7, "BIT"), 1)
        self.assertEqual((r.setbit("b", 7, 0), r.bitcount("b"), r.bitcount("none")), (1, 1, 0))
        self.refused("bit offset is not an integer", "SETBIT", "b", 2**32, 1)
        self.refused("bit is not an integer", "SETBIT", "b", 1, 2)
        self.refused("a value has at most 16777216 bytes", "SETBIT", "b", 2**32 - 1, 1)

    def test_names_of_keys_change(self):
        r = self.redis
        r.set("a", 1, ex=100)
        r.set("b", 2)
        self.assertFalse(r.renamenx("a", "b"))
        self.assertTrue(r.rename("a", "b"))
        self.assertEqual((r.get("a"), r.get("b"), r.ttl("b") > 90), (None, b"1", True))
        self.assertTrue(r.renamenx("b", "c"))
        self.assertTrue(r.rename("c", "c"))
        self.assertTrue(r.copy("c", "d"))
        self.assertFalse(r.copy("c", "d"))
        r.set("c", 3)
        self.assertTrue(r.copy("c", "d", replace=True))
        self.assertEqual((r.mget("c", "d"), r.ttl("d")), ([b"3", b"3"], -1))
        self.assertFalse(r.copy("none", "e"))
        self.refused("no such key", "RENAME", "none", "e")
        self.refused("no such key", "RENAMENX", "none", "e")
        self.refused("are the same", "COPY", "c", "c")
        self.refused("DB index is out of range", "COPY", "c", "e", "DB", 1)

    def test_all_keys_are_set_or_none(self):
        r = self.redis
        self.assertTrue(r.msetnx({"a": 1, "b": 2}))
        self.assertFalse(r.msetnx({"c": 3, "b": 4}))
        self.assertEqual(r.mget("a", "b", "c"), [b"1", b"2", None])

    def test_commands_about_keys(self):
        r = self.redis
        self.assertIsNone(r.randomkey())
        r.mset({"a": 1, "b": "x" * 50, "c": "x"})
        self.assertEqual({r.randomkey() for _ in range(200)}, {b"a", b"b", b"c"})
        self.assertEqual([r.object("encoding", key) for key in "abcd"], [b"int", b"raw", b"embstr", None])
        self.assertGreater(r.memory_usage("b"), r.memory_usage("c"))
        self.assertIsNone(r.memory_usage("d"))
        self.assertEqual(r.touch("a", "b", "d"), 2)
        self.assertLess(abs(r.time()[0] - time.time()), 5)
        self.assertIn(b"getrange", [bytes(name) for name in r.command_list()])

    def test_what_is_over_is_nowhere(self):
        r = self.redis
        r.mset({f"k{n}": n for n in range(10)})
        for n in range(5):
            r.pexpire(f"k{n}", 30)
        while r.exists("k4"):
            pass
        self.assertEqual(r.dbsize(), 5)
        self.assertEqual(len(r.keys("k*")), 5)
        self.assertEqual(len(list(r.scan_iter("k*"))), 5)
        self.assertEqual(r.ttl("k0"), -2)
        self.assertEqual(r.info("keyspace")["db0"]["keys"], 5)

    def test_many_keys(self):
        r = self.redis
        self.assertTrue(r.mset({"a": 1, "b": 2, "c": 3}))
        self.assertEqual(r.mget("a", "x", "c"), [b"1", None, b"3"])
        self.assertEqual(r.exists("a", "a", "x"), 2)
        self.assertEqual(r.delete("a", "x", "b"), 2)
        self.assertEqual(r.unlink("c"), 1)
        self.assertEqual(r.dbsize(), 0)
        self.assertEqual(r.type("a"), b"none")
        r.set("a", 1)
        self.assertEqual(r.type("a"), b"string")

    def test_numbers(self):
        r = self.redis
        self.assertEqual(r.incr("n"), 1)
        self.assertEqual(r.incrby("n", 10), 11)
        self.assertEqual(r.decr("n"), 10)
        self.assertEqual(r.decrby("n", 15), -5)
        self.assertEqual(r.get("n"), b"-5")
        r.set("n", 2**63 - 1)
        self.refused("would overflow", "INCR", "n")
        self.refused("decrement would overflow", "DECRBY", "n", -(2**63))
        for wrong in ["x", " 1", "1.5", ""]:
            r.set("n", wrong)
            self.refused("value is not an integer or out of range", "INCR", "n")
        self.refused("value is not an integer or out of range", "INCRBY", "m", "x")
        self.assertEqual([r.incrbyfloat("f", by) for by in (0.1, 0.2, -1)], [0.1, 0.3, -0.7])
        self.assertEqual(r.get("f"), b"-0.7")
        self.refused("value is not a valid float", "INCRBYFLOAT", "f", "x")
        self.assertEqual(r.append("t", "ab"), 2)
        self.assertEqual(r.append("t", "cd"), 4)
        self.assertEqual(r.get("t"), b"abcd")

    def test_scan_sees_each_key_once_while_others_come_and_go(self):
        r = self.redis
        with r.pipeline(transaction=False) as pipe:
            for n in range(2_000):
                pipe.set(f"user:{n}", n)
                pipe.set(f"other:{n}", n)
            pipe.execute()
        seen = []
        for number, key in enumerate(r.scan_iter("user:*", count=50)):
            seen.append(key)
            if number % 100 == 0:
                r.delete(f"other:{number}")
                r.set(f"new:{number}", 1)
        self.assertEqual(len(seen), 2_000)
        self.assertEqual(len(set(seen)), 2_000)
        self.assertEqual(len(r.keys("user:1??")), 100)
        self.assertEqual(r.keys("user:[!]"), [])
        self.assertEqual(list(r.scan_iter(_type="hash")), [])
        self.refused("invalid cursor", "SCAN", "x")
        self.refused("invalid cursor", "SCAN", 12345)
        self.refused("syntax error", "SCAN", 0, "COUNT", 0)

    def test_transactions(self):
        r = self.redis
        with r.pipeline() as pipe:
            got = pipe.set("a", 1).incr("a").get("a").delete("a", "b").exists("a").ping().dbsize().execute()
        self.assertEqual(got, [True, 2, b"2", 1, 0, True, 0])
        with r.pipeline() as pipe:
            pipe.set("s", "x").incr("s").set("t", 1)
            with self.assertRaises(redis.ResponseError):
                pipe.execute()
        self.assertEqual(r.get("t"), b"1", "as Redis: the others are carried out")
        with r.pipeline() as pipe:
            pipe.watch("a")
            r.set("a", 5)
            pipe.multi()
            pipe.set("a", 6)
            with self.assertRaises(redis.WatchError):
                pipe.execute()
        self.assertEqual(r.get("a"), b"5")
        with r.pipeline() as pipe:
            pipe.watch("a")
            pipe.multi()
            pipe.set("a", 6)
            self.assertEqual(pipe.execute(), [True])
        raw = redis.Redis(port=self.server.port, single_connection_client=True)
        for text, command in [
            ("EXEC without MULTI", ["EXEC"]),
            ("DISCARD without MULTI", ["DISCARD"]),
        ]:
            with self.assertRaises(redis.ResponseError) as caught:
                raw.execute_command(*command)
            self.assertIn(text, str(caught.exception))
        raw.execute_command("MULTI")
        # The client reads QUEUED as "not OK".
        self.assertFalse(raw.execute_command("SET", "q", "1"))
        for text, command in [
            ("MULTI calls can not be nested", ["MULTI"]),
            ("WATCH inside MULTI", ["WATCH", "a"]),
            ("unknown command", ["NOPE"]),
        ]:
            with self.assertRaises(redis.ResponseError) as caught:
                raw.execute_command(*command)
            self.assertIn(text, str(caught.exception))
        with self.assertRaises(redis.exceptions.ExecAbortError):
            raw.execute_command("EXEC")
        self.assertIsNone(r.get("q"))
        raw.execute_command("MULTI")
        raw.execute_command("SET", "q", "1")
        self.assertTrue(raw.execute_command("DISCARD"))
        self.assertIsNone(r.get("q"))
        raw.close()

    def test_commands_that_read_and_write_see_those_before_them(self):
        with self.redis.pipeline() as pipe:
            pipe.set("a", "x").rename("a", "b").renamenx("a", "c").incrbyfloat("b", 1).setrange("b", 1, "y")
            got = pipe.setbit("b", 7, 1).msetnx({"a": 1, "b": 2}).get("b").execute(raise_on_error=False)
        self.assertEqual([got[0], got[1], got[4], got[5], got[6], got[7]], [True, True, 2, 0, False, b"yy"])
        self.assertIn("no such key", str(got[2]))
        self.assertIn("not a valid float", str(got[3]))

    def test_each_command_of_a_transaction_has_its_own_answer(self):
        with self.redis.pipeline() as pipe:
            pipe.set("n", "x").incr("n").mset({"a": 1, "b": 2}).get("a").delete("a", "b", "none").exists("a")
            got = pipe.execute(raise_on_error=False)
        self.assertIsInstance(got[1], redis.ResponseError)
        self.assertEqual([got[0], *got[2:]], [True, True, b"1", 2, 0])
        with self.redis.pipeline() as pipe:
            pipe.mset({"a": 1, "k" * 5000: 2, "b": 3}).set("c", 1)
            with self.assertRaises(redis.ResponseError):
                pipe.execute()
        self.assertEqual(self.redis.exists("a", "b", "c"), 0, "what meets a limit undoes all of it")
        with self.redis.pipeline() as pipe:
            for number in range(20_000):
                pipe.set(f"many:{number}", number)
            self.assertEqual(len(pipe.execute()), 20_000)

    def test_times_that_are_over_or_far_away(self):
        r = self.redis
        self.assertTrue(r.execute_command("SET", "a", "1", "NX", "EXAT", "1"))
        self.assertIsNone(r.get("a"))
        self.assertTrue(r.execute_command("SET", "a", "1", "PXAT", 2**63 - 1))
        self.assertGreater(r.ttl("a"), 2**50)
        self.refused("not an integer", "INCRBY", "n", "+5")
        self.refused("not an integer", "INCRBY", "n", "05")

    def test_a_transaction_is_never_seen_half_done(self):
        stop = threading.Event()
        wrong = []

        def look():
            mine = redis.Redis(port=self.server.port)
            while not stop.is_set():
                a, b = mine.mget("left", "right")
                if a != b:
                    wrong.append((a, b))
            mine.close()

        looker = threading.Thread(target=look)
        looker.start()
        for n in range(200):
            with self.redis.pipeline() as pipe:
                pipe.set("left", n).set("right", n).execute()
        stop.set()
        looker.join()
        self.assertEqual(wrong, [])

    def test_counters_of_many_clients_lose_nothing(self):
        def count():
            mine = redis.Redis(port=self.server.port)
            for _ in range(100):
                mine.incr("hits")
            mine.close()

        threads = [threading.Thread(target=count) for _ in range(8)]
        [thread.start() for thread in threads]
        [thread.join() for thread in threads]
        self.assertEqual(self.redis.get("hits"), b"800")

    def test_a_pipeline_reads_its_own_writes_in_order(self):
        with self.redis.pipeline(transaction=False) as pipe:
            for n in range(500):
                pipe.set("p", n)
                pipe.get("p")
                pipe.append("p", "!")
            got = pipe.execute()
        self.assertEqual(got[1::3], [str(n).encode() for n in range(500)])

    def test_errors_have_the_texts_that_clients_know(self):
        self.refused("wrong number of arguments for 'get' command", "GET")
        self.refused("wrong number of arguments for 'get' command", "GET", "a", "b")
        self.refused("wrong number of arguments for 'mset' command", "MSET", "a", "b", "c")
        self.refused("unknown command 'NOPE', with args beginning with: 'a' 'b'", "NOPE", "a", "b")
        with self.assertRaises(redis.AuthenticationError) as caught:
            self.redis.execute_command("AUTH", "x")
        self.assertIn("without any password configured", str(caught.exception))
        self.refused("a key has at most 4096 bytes, not 5000", "SET", "k" * 5000, "v")
        self.refused("a value has at most 16777216 bytes", "SET", "k", b"v" * (16 * 1024 * 1024 + 1))
        self.assertIsNone(self.redis.get("k"))

    def test_snapshots_and_info(self):
        r = self.redis
        r.set("a", 1)
        before = r.info("stats")["revision"]
        self.assertTrue(r.save())
        self.assertGreaterEqual(r.lastsave().timestamp(), time.time() - 60)
        self.assertTrue(r.bgsave())
        info = r.info()
        self.assertEqual(info["role"], "master")
        self.assertEqual(info["aof_sync_mode"], "every")
        self.assertEqual(info["aof_last_write_status"], "ok")
        self.assertGreater(info["aof_current_size"], 0)
        self.assertEqual(info["revision"], before)
        self.assertEqual(r.config_get("append*"), {"appendonly": "yes", "appendfsync": "always"})
        self.assertTrue(r.flushdb())
        self.assertEqual(r.dbsize(), 0)


class Resp2(Protocol, unittest.TestCase):
    version = 2


class Resp3(Protocol, unittest.TestCase):
    version = 3


class Shutdown(unittest.TestCase):
    def test_a_client_stops_the_server(self):
        server = Server()
        with redis.Redis(port=server.port) as r:
            r.set("a", 1)
            r.shutdown(save=True)
        self.assertEqual(server.process.wait(20), 0)
        self.assertEqual(server.stop(), 0)


class Password(unittest.TestCase):
    def test_nothing_works_before_it(self):
        server = Server(env={"HELIOS__ATLAS__PASSWORD": "open sesame"})
        try:
            stranger = redis.Redis(port=server.port)
            with self.assertRaises(redis.AuthenticationError):
                stranger.get("a")
            with self.assertRaises(redis.AuthenticationError):
                redis.Redis(port=server.port, password="wrong").ping()
            with self.assertRaises(redis.AuthenticationError):
                redis.Redis(port=server.port, username="other", password="open sesame").ping()
            for version in (2, 3):
                self.assertTrue(redis.Redis(port=server.port, password="open sesame", protocol=version).ping())
                known = redis.Redis(port=server.port, username="default", password="open sesame", protocol=version)
                self.assertTrue(known.ping())
            # Nobody may make the server wait for megabytes before saying who it is.
            answer = server.raw(b"*1\r\n$20000\r\n")
            self.assertIn(b"invalid bulk length", answer)
        finally:
            server.stop()


class Unread(unittest.TestCase):
    def test_peers_that_do_not_read_neither_fill_the_memory_nor_stop_the_end(self):
        server = Server()
        client = redis.Redis(port=server.port)
        client.set("big", b"x" * 4_000_000)
        with server.socket() as lazy:
            lazy.sendall(b"SET a 1\r\n" + b"GET big\r\n" * 200)
            while client.info("stats")["total_commands_processed"] < 10:
                pass
            with open(f"/proc/{server.process.pid}/status") as status:
                peak = next(int(line.split()[1]) for line in status if line.startswith("VmHWM"))
            self.assertLess(peak, 400_000, "KiB")
            self.assertEqual(server.stop(), 0)


class Restart(unittest.TestCase):
    def test_what_was_answered_is_there_after_a_kill(self):
        server = Server()
        try:
            client = redis.Redis(port=server.port)
            client.mset({f"k{n}": n for n in range(100)})
            client.set("binary\xff", b"\x00\xff")
            client.set("later", 1, ex=1000)
            client.delete("k50")
            server.process.kill()
            server.process.wait()
            again = Server(directory=server.directory)
            client = redis.Redis(port=again.port)
            self.assertEqual(client.dbsize(), 101)
            self.assertEqual(client.get("binary\xff"), b"\x00\xff")
            self.assertIn(client.ttl("later"), range(990, 1001))
            self.assertIsNone(client.get("k50"))
            self.assertEqual(again.stop(), 0)
        finally:
            server.stop()


if __name__ == "__main__":
    unittest.main()
