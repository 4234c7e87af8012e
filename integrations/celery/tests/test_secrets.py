"""No object that an exception carries reaches the broker."""

import json

from cluster import LIMIT_SECONDS, administer, until
from scene import Scene
from shop import TOKEN, HttpError

KINDS = "attribute", "dictionary", "object", "no pickle", "base class", "wrapped"
WAYS = "raise", "retry", "reject"


class Secrets(Scene):
    def ask(self, *path):
        return administer("GET", "warren", "queues", self.vhost.name, *path)

    def test_reasons_traces_and_results_have_only_the_text(self):
        self.open()
        self.work()
        results = {(kind, way): self.s("call_api", kind, way).delay() for kind in KINDS for way in WAYS}

        def settled():
            found = [(queue, one) for queue in ("celery", "failed") for one in self.ask(queue, "messages")["messages"]]
            failed = [(queue, one) for queue, one in found if "x-failure-reason" in one["properties"]["headers"]]
            return len(found) == len(failed) == len(results) and failed

        messages = {one["properties"]["headers"]["id"]: (queue, one) for queue, one in until("failures", settled)}
        for (kind, way), result in results.items():
            with self.subTest(kind=kind, way=way):
                queue, message = messages[result.id]
                trace = self.ask(queue, "messages", message["position"], "stack-trace")["stack_trace"]
                stored = administer("GET", "warren", "results", self.vhost.name, "celery", result.id)["results"]
                self.assertEqual([one["payload_encoding"] for one in stored], ["string"])
                for text in message["properties"]["headers"]["x-failure-reason"], trace, *map(json.dumps, stored):
                    self.assertIn("status 401", text)
                self.assertNotIn(TOKEN, json.dumps([message, trace, stored, self.vhost.states(result.id)]))

        with self.assertRaisesRegex(HttpError, "^status 401$"):
            results["dictionary", "raise"].get(timeout=LIMIT_SECONDS)

    def test_arguments_that_the_text_shows_are_stored(self):
        self.open()
        for number, error in enumerate([ValueError({"iban": ["is missing"]}), OSError(2, "gone"), KeyError(None)]):
            self.app.backend.mark_as_failure(str(number), error)
            stored = self.app.AsyncResult(str(number)).result
            self.assertEqual((type(stored), stored.args), (type(error), error.args))
