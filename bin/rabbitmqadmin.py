#!/usr/bin/env python3
"""What scripts ask RabbitMQ's rabbitmqadmin for, in its words: a client of the HTTP API that needs Python 3 and nothing else.

rabbitmqadmin declare queue name=jobs durable=true
rabbitmqadmin publish routing_key=jobs payload=hello
rabbitmqadmin list queues name messages
"""

import argparse
import base64
import configparser
import contextlib
import json
import os
import signal
import ssl
import sys
import urllib.error
import urllib.request
from urllib.parse import quote, unquote, urlencode, urlparse

OWN = {"durable": "true", "auto_delete": "false", "arguments": {}}
POLICY = {"priority": 0, "apply-to": None}
# Path, required fields, and the other fields with the values that are sent if a command leaves them out.
DECLARED = {
    "exchange": ("/exchanges/{vhost}/{name}", ["name", "type"], {**OWN, "internal": "false"}),
    "queue": ("/queues/{vhost}/{name}", ["name"], {**OWN, "node": None, "queue_type": None}),
    "binding": (
        "/bindings/{vhost}/e/{source}/{destination_char}/{destination}",
        ["source", "destination"],
        {"destination_type": "queue", "routing_key": "", "arguments": {}},
    ),
    "vhost": ("/vhosts/{name}", ["name"], {"tracing": None, "default_queue_type": None}),
    "user": ("/users/{name}", ["name", "password|password_hash", "tags"], {"hashing_algorithm": None}),
    "permission": ("/permissions/{vhost}/{user}", ["vhost", "user", "configure", "write", "read"], {}),
    "parameter": ("/parameters/{component}/{vhost}/{name}", ["component", "name", "value"], {}),
    "policy": ("/policies/{vhost}/{name}", ["name", "pattern", "definition"], POLICY),
    "operator_policy": ("/operator-policies/{vhost}/{name}", ["name", "pattern", "definition"], POLICY),
    "vhost_limit": ("/vhost-limits/{vhost}/{name}", ["vhost", "name", "value"], {}),
}
DELETED: dict[str, tuple] = {
    kind: (path, [field for field in required if f"{{{field}}}" in path], {})
    for kind, (path, required, _) in DECLARED.items()
}
DELETED["binding"] = (
    DECLARED["binding"][0] + "/{properties_key}",
    ["source", "destination"],
    {"destination_type": "queue", "properties_key": "~"},
)
PURGED: dict[str, tuple] = {"queue": ("/queues/{vhost}/{name}/contents", ["name"], {})}
CLOSED: dict[str, tuple] = {"connection": ("/connections/{name}", ["name"], {})}
PUBLISHED: tuple = (
    "/exchanges/{vhost}/{exchange}/publish",
    ["routing_key"],
    {"payload": None, "properties": {}, "exchange": "amq.default", "payload_encoding": "string"},
)
GOT = (
    "/queues/{vhost}/{queue}/get",
    ["queue"],
    {"count": "1", "ackmode": "ack_requeue_true", "payload_file": None, "encoding": "auto"},
)
JSON_FIELDS = ["arguments", "definition", "value", "properties", "priority"]
# The columns of lists if a command names none; without an entry, all columns are shown.
LISTS = {
    "connections": ["name", "user", "channels"],
    "channels": ["name", "user"],
    "consumers": [],
    "exchanges": ["name", "type"],
    "queues": ["name", "messages"],
    "bindings": ["source", "destination", "routing_key"],
    "users": [],
    "vhosts": ["name", "messages"],
    "permissions": [],
    "nodes": ["name", "type", "mem_used"],
    "parameters": [],
    "policies": [],
    "operator_policies": [],
    "vhost_limits": [],
}
OVERVIEW = ["rabbitmq_version", "cluster_name", "queue_totals.messages", "object_totals.queues"]
OF_VHOSTS = ["consumers", "exchanges", "queues", "bindings"]
# These columns come first if a command names none.
FIRST = ["vhost", "name", "type", "source", "destination", "destination_type", "routing_key"]
# Keys of the configuration file whose options have other names.
KEYS = {"hostname": "host", "declare_vhost": "vhost"}


def fail(text, status=1):
    print(f"*** {text}", file=sys.stderr)
    sys.exit(status)


def fields_of(options, words, kind):
    """The fields of `name=value` words, and the path that they belong to."""
    path, required, usual = kind
    known = [name for names in required for name in names.split("|")] + list(usual) + ["vhost"]
    found = {name: value for name, value in usual.items() if value is not None}
    for word in words:
        name, equals, value = word.partition("=")
        if not equals:
            fail(f'Argument "{word}" not in the name=value format')
        if name not in known:
            fail(f'Argument "{name}" is not recognised; there are {", ".join(known)}')
        try:
            found[name] = json.loads(value) if name in JSON_FIELDS else value
        except ValueError:
            fail(f"Could not parse JSON: {value}")
    for names in required:
        if not any(name in found for name in names.split("|")):
            fail(f'mandatory argument "{names}" is required')
    found.setdefault("vhost", options.vhost or "/")
    if found.get("source") == "":
        found["source"] = "amq.default"
    in_path = {**found, "destination_char": found.get("destination_type", "queue")[0]}
    return path.format(**{key: quote(str(value), safe="") for key, value in in_path.items()}), found


class Api:
    def __init__(self, options):
        scheme = "https" if options.ssl else "http"
        host = f"[{options.host}]" if ":" in options.host else options.host
        self.base = f"{scheme}://{host}:{options.port}{options.path_prefix.rstrip('/')}/api"
        self.timeout = options.request_timeout
        who = f"{options.username}:{options.password}".encode()
        self.headers = {"authorization": "Basic " + base64.b64encode(who).decode(), "content-type": "application/json"}
        self.context = None
        if urlparse(self.base).scheme == "https":
            self.context = ssl.create_default_context(cafile=options.ssl_ca_cert_file)
            if options.ssl_cert_file:
                self.context.load_cert_chain(options.ssl_cert_file, options.ssl_key_file)
            if options.ssl_insecure or options.ssl_disable_hostname_verification:
                self.context.check_hostname = False
            if options.ssl_insecure:
                self.context.verify_mode = ssl.CERT_NONE

    def ask(self, method, path, body=None):
        data = None if body is None else body if isinstance(body, bytes) else json.dumps(body).encode()
        request = urllib.request.Request(self.base + path, data, self.headers, method=method)
        try:
            with urllib.request.urlopen(request, timeout=self.timeout, context=self.context) as answer:
                return answer.read().decode()
        except urllib.error.HTTPError as error:
            text = error.read().decode()
            if error.code == 401:
                fail(f"Access refused: {path}")
            if error.code == 404:
                fail(f"Not found: {path}")
            with contextlib.suppress(ValueError, KeyError, TypeError):
                text = json.loads(text)["reason"]
            fail(text or f"{error.code} {error.reason}")
        except OSError as error:
            fail(f"Could not connect: {getattr(error, 'reason', error)}")


def change(api, options, kinds, words, done):
    kind, *given = words or [""]
    if kind not in kinds:
        fail(f'"{kind}" is none of {", ".join(kinds)}')
    path, found = fields_of(options, given, kinds[kind])
    if kinds is not DECLARED:
        api.ask("DELETE", path)
    else:
        if "queue_type" in found:
            found["arguments"] = {**found["arguments"], "x-queue-type": found.pop("queue_type")}
        body = {"value": found["value"]} if kind == "vhost_limit" else found
        api.ask("POST" if kind == "binding" else "PUT", path, body)
    say(options, f"{kind} {done}")


def say(options, text):
    if not options.quiet:
        print(text)


def show_list(api, options, kind="", *columns):
    if kind not in LISTS:
        fail(f'"{kind}" is none of {", ".join(LISTS)}')
    path = "/" + kind.replace("_", "-")
    if options.vhost and kind in OF_VHOSTS:
        path += "/" + quote(options.vhost, safe="")
    show(api, options, path, columns, LISTS[kind])


def show_overview(api, options, kind="", *columns):
    if kind != "overview":
        fail('only "overview" can be shown')
    show(api, options, "/overview", columns, OVERVIEW)


def show(api, options, path, given, usual):
    is_short = options.depth == 1 and "json" not in options.format
    columns = list(given) or (usual if is_short else [])
    query = {"columns": ",".join(columns)} if columns else {}
    if options.sort:
        query["sort"] = options.sort
    if options.sort_reverse:
        query["sort_reverse"] = "true"
    write(options, api.ask("GET", path + ("?" + urlencode(query) if query else "")), columns)


def cells_of(row, depth, before=""):
    """The cells of a row. Objects within it become columns such as `queue_totals.messages`, down to a depth."""
    cells = {}
    for key, value in row.items():
        if isinstance(value, dict) and key not in JSON_FIELDS[:3]:
            if depth > 1:
                cells.update(cells_of(value, depth - 1, f"{before}{key}."))
        elif isinstance(value, list) and all(isinstance(one, str) for one in value):
            cells[before + key] = " ".join(value)
        else:
            is_json = isinstance(value, (dict, list))
            cells[before + key] = "" if value is None else json.dumps(value) if is_json else str(value)
    return cells


def write(options, text, columns):
    if options.format == "raw_json":
        print(text)
        return
    rows = json.loads(text)
    if options.format == "pretty_json":
        print(json.dumps(rows, indent=2))
        return
    found = [
        cells_of(row, sys.maxsize if columns else options.depth) for row in (rows if isinstance(rows, list) else [rows])
    ]
    if not found:
        say(options, "No items")
        return
    order = {name: place for place, name in enumerate(FIRST)}
    names = columns or sorted(
        {name for cells in found for name in cells}, key=lambda name: (order.get(name, len(FIRST)), name)
    )
    lines = [[cells.get(name, "") for name in names] for cells in found]
    if options.format == "bash":
        if "name" in names:
            print(" ".join(line[names.index("name")] for line in lines))
    elif options.format == "tsv":
        for line in lines if options.quiet else [names, *lines]:
            print("\t".join(line))
    elif options.format == "kvp":
        for line in lines:
            print(" ".join(f'{name}="{value}"' for name, value in zip(names, line)))
    elif options.format == "long":
        border = "\n" + "-" * 80 + "\n"
        width = max(map(len, names))
        print(border)
        for line in lines:
            for name, value in zip(names, line):
                print(f"{name:>{width}}: {value}")
            print(border)
    else:
        widths = [max(map(len, column)) for column in zip(names, *lines)]
        border = "+" + "+".join("-" * (width + 2) for width in widths) + "+"
        shown = ["| " + " | ".join(map(str.ljust, line, widths)) + " |" for line in lines]
        heading = "| " + " | ".join(f"{name:^{width}}" for name, width in zip(names, widths)) + " |"
        print("\n".join([border, heading, border, *shown, border]))


def publish(api, options, *words):
    path, given = fields_of(options, words, PUBLISHED)
    if "payload" not in given:
        # Bytes from another program need not be text.
        given["payload"] = base64.b64encode(sys.stdin.buffer.read()).decode()
        given["payload_encoding"] = "base64"
    is_routed = json.loads(api.ask("POST", path, given))["routed"]
    say(options, "Message published" if is_routed else "Message published but NOT routed")


def get(api, options, *words):
    path, given = fields_of(options, words, GOT)
    file = given.pop("payload_file", None)
    if file and given["count"] != "1":
        fail("Cannot get multiple messages using payload_file")
    text = api.ask("POST", path, given)
    if not file:
        write(options, text, [])
        return
    for message in json.loads(text)[:1]:
        payload = message["payload"]
        data = base64.b64decode(payload) if message["payload_encoding"] == "base64" else payload.encode()
        with open(file, "wb") as out:
            out.write(data)
    write(options, text, ["routing_key", "exchange", "message_count", "payload_bytes", "redelivered"])


def definitions_path(options):
    return "/definitions" + ("/" + quote(options.vhost, safe="") if options.vhost else "")


def export_to(api, options, file):
    text = api.ask("GET", definitions_path(options))
    # It holds hashes of passwords.
    with os.fdopen(os.open(file, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "w") as out:
        out.write(text)
    say(options, f'Exported definitions for {options.host} to "{file}"')


def import_from(api, options, file):
    with open(file, "rb") as given:
        api.ask("POST", definitions_path(options), given.read())
    say(options, f'Uploaded definitions from "{file}" to {options.host}. The import process may take some time.')


COMMANDS = {
    "declare": lambda api, options, *words: change(api, options, DECLARED, words, "declared"),
    "delete": lambda api, options, *words: change(api, options, DELETED, words, "deleted"),
    "list": show_list,
    "show": show_overview,
    "publish": publish,
    "get": get,
    "purge": lambda api, options, *words: change(api, options, PURGED, words, "purged"),
    "close": lambda api, options, *words: change(api, options, CLOSED, words, "closed"),
    "export": export_to,
    "import": import_from,
}


def parser_of():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("-c", "--config", help="configuration file (default ~/.rabbitmqadmin.conf)")
    parser.add_argument("-N", "--node", help="section of the configuration file")
    parser.add_argument("-H", "--host")
    parser.add_argument("-P", "--port")
    parser.add_argument("--path-prefix")
    parser.add_argument("-V", "--vhost")
    parser.add_argument("-u", "--username")
    parser.add_argument("-p", "--password")
    parser.add_argument("-U", "--base-uri", help="instead of host, port and login")
    parser.add_argument("-q", "--quiet", action="store_true", default=None)
    parser.add_argument("-s", "--ssl", action="store_true", default=None)
    parser.add_argument("--ssl-key-file")
    parser.add_argument("--ssl-cert-file")
    parser.add_argument("--ssl-ca-cert-file")
    parser.add_argument("--ssl-disable-hostname-verification", action="store_true", default=None)
    parser.add_argument("-k", "--ssl-insecure", action="store_true", default=None)
    parser.add_argument("-t", "--request-timeout")
    formats = ["table", "tsv", "kvp", "long", "bash", "raw_json", "pretty_json"]
    parser.add_argument("-f", "--format", choices=formats)
    parser.add_argument("-S", "--sort")
    parser.add_argument("-R", "--sort-reverse", action="store_true", default=None)
    parser.add_argument("-d", "--depth", help="how deep lists show objects within rows")
    parser.add_argument("command", choices=COMMANDS)
    parser.add_argument("words", nargs="*")
    return parser


def settings_of(file, node):
    """The section of a node in the configuration file."""
    path = file or os.path.expanduser("~/.rabbitmqadmin.conf")
    config = configparser.ConfigParser(default_section="", interpolation=None)
    if not config.read(path, encoding="utf-8-sig") and (file or node):
        fail(f"{path} cannot be read")
    if not config.has_section(node or "default"):
        if node:
            fail(f"{path} has no section [{node}]")
        return {}
    return {KEYS.get(key, key): value for key, value in config.items(node or "default")}


def options_of(words):
    options = parser_of().parse_intermixed_args(words)
    for key, value in settings_of(options.config, options.node).items():
        if key == "verbose":
            key, value = "quiet", str(value != "True")
        if not hasattr(options, key):
            fail(f"the configuration file has a setting {key}, which does not exist")
        if getattr(options, key) is None:
            # A remark behind a value is none of a secret.
            plain = value.replace("%%", "%") if key in ("username", "password") else value.split(" #")[0].strip()
            setattr(options, key, plain == "True" if plain in ("True", "False") else plain)
    if options.base_uri:
        uri = urlparse(options.base_uri)
        options.ssl = uri.scheme == "https" or options.ssl
        options.host, options.port = uri.hostname, uri.port
        options.username = unquote(uri.username) if uri.username else options.username
        options.password = unquote(uri.password) if uri.password else options.password
    options.host = options.host or "localhost"
    options.port = options.port or ("15671" if options.ssl else "15672")
    options.username = options.username or "guest"
    options.password = options.password or "guest"
    options.path_prefix = options.path_prefix or ""
    options.format = options.format or "table"
    options.request_timeout = int(options.request_timeout or 120)
    options.depth = int(options.depth or 1)
    return options


def main():
    # Whoever reads only the first lines ends the program quietly.
    if hasattr(signal, "SIGPIPE"):
        signal.signal(signal.SIGPIPE, signal.SIG_DFL)
    options = options_of(sys.argv[1:])
    api = Api(options)
    try:
        COMMANDS[options.command](api, options, *options.words)
    except TypeError as error:
        if "positional argument" not in str(error):
            raise
        fail(f"{options.command} needs other arguments: rabbitmqadmin --help")


if __name__ == "__main__":
    main()
