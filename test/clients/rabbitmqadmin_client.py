"""A rabbitmqadmin, RabbitMQ's own or ours (RABBITMQADMIN): arguments are the URLs of the HTTP API of three nodes."""

import json
import os
import subprocess
import sys
import tempfile
from urllib.parse import urlparse

from behaviours import Behaviours, check, name

urls = [urlparse(url) for url in sys.argv[1:4]]
behaviours = Behaviours()


def run(*arguments):
    program = os.environ.get("RABBITMQADMIN", "rabbitmqadmin")
    return subprocess.run([program, *arguments], capture_output=True, text=True, timeout=60)


def admin(*arguments, node=0):
    """What the program prints; an error if it ends with another code than 0."""
    url = urls[node]
    who = ["-H", url.hostname, "-P", str(url.port), "-u", url.username, "-p", url.password]
    done = run(*who, *arguments)
    check(done.returncode == 0, f"{' '.join(arguments)}: {done.stdout}{done.stderr}")
    return done.stdout


def rows(*arguments, node=0):
    return json.loads(admin("-f", "raw_json", *arguments, node=node))


def queue(wanted, node=0):
    found = [row for row in rows("list", "queues", "name", "messages", "arguments", node=node) if row["name"] == wanted]
    return found[0] if found else None


@behaviours.add("what-it-declares-is-listed-until-it-is-deleted")
def declares():
    exchange, target = name(), name()
    admin("declare", "exchange", f"name={exchange}", "type=topic")
    admin("declare", "queue", f"name={target}", "durable=true", 'arguments={"x-max-length": 5}')
    admin("declare", "binding", f"source={exchange}", f"destination={target}", "routing_key=a.#")
    check(queue(target, node=1)["arguments"] == {"x-max-length": 5}, "the queue is not as it was declared")
    bound = [row for row in rows("list", "bindings") if row["source"] == exchange]
    check([row["routing_key"] for row in bound] == ["a.#"], f"bindings are {bound}")
    key = bound[0]["properties_key"]
    binding = [f"source={exchange}", "destination_type=queue", f"destination={target}", f"properties_key={key}"]
    admin("delete", "binding", *binding)
    admin("delete", "queue", f"name={target}")
    admin("delete", "exchange", f"name={exchange}")
    check(queue(target) is None, "the queue is still there")


@behaviours.add("what-it-publishes-it-gets")
def publishes():
    target = name()
    admin("declare", "queue", f"name={target}")
    check("Message published" in admin("publish", f"routing_key={target}", "payload=hello"), "not published")
    check("NOT routed" in admin("publish", f"routing_key={name()}", "payload=lost"), "routed to nowhere")
    [message] = rows("get", f"queue={target}", "ackmode=ack_requeue_false", node=2)
    check(message["payload"] == "hello", f"got {message}")
    admin("publish", f"routing_key={target}", "payload=more")
    admin("purge", "queue", f"name={target}")
    check(rows("get", f"queue={target}") == [], "something is left")
    admin("delete", "queue", f"name={target}")


@behaviours.add("what-it-exports-it-imports")
def exports():
    target = name()
    admin("declare", "queue", f"name={target}", "durable=true")
    admin(
        "declare", "policy", f"name={target}", f"pattern=^{target}$", 'definition={"max-length": 7}', "apply-to=queues"
    )
    with tempfile.TemporaryDirectory() as folder:
        file = os.path.join(folder, "definitions.json")
        admin("export", file)
        admin("delete", "queue", f"name={target}")
        admin("delete", "policy", f"name={target}")
        admin("import", file, node=1)
    check(queue(target) is not None, "the queue did not come back")
    check(target in [row["name"] for row in rows("list", "policies")], "the policy did not come back")
    admin("delete", "policy", f"name={target}")
    admin("delete", "queue", f"name={target}")


@behaviours.add("it-shows-the-cluster-and-who-is-there")
def shows():
    check("3.10.8" in admin("show", "overview"), "the version is missing")
    for what in ["nodes", "connections", "channels", "consumers", "users", "vhosts", "permissions", "parameters"]:
        admin("list", what)


@behaviours.add("scripts-read-its-lists-and-it-names-what-it-does-not-know")
def scripts():
    url, stream = urls[0], name()
    admin("declare", "queue", f"name={stream}", "queue_type=stream")
    check(queue(stream)["arguments"] == {"x-queue-type": "stream"}, "the type of the queue is lost")
    names = admin("-q", "-f", "tsv", "list", "queues", "name").split()
    check(stream in names and "name" not in names, f"the list is {names}")
    admin("delete", "queue", f"name={stream}")
    login = f"{url.username}:{url.password}@{url.hostname}:{url.port}"
    check(
        "guest" in run("-U", f"http://{login}", "list", "users", "name").stdout, "the login of the address is not used"
    )
    with tempfile.TemporaryDirectory() as folder:
        file = os.path.join(folder, "admin.conf")
        with open(file, "w", encoding="utf8") as out:
            out.write(f"[tls]\nhostname = {url.hostname}\nport = {url.port}\nssl = True\n")
        for what, *arguments in [
            ("a misspelt field", "declare", "queue", f"name={stream}", "durabel=false"),
            ("a missing section", "-c", file, "-N", "production", "list", "queues"),
            ("a port without TLS", "-c", file, "-N", "tls", "list", "queues"),
        ]:
            refused = run(
                "-u",
                url.username,
                "-p",
                url.password,
                *([] if "-c" in arguments else ["-P", str(url.port)]),
                *arguments,
            )
            check(refused.returncode != 0, f"{what} is accepted: {refused.stdout}")


behaviours.run()
