"""The settings and addresses that follow from `setup`."""

import unittest
from types import SimpleNamespace

from celery import Celery
from celery.exceptions import ImproperlyConfigured

import warren_celery
from warren_celery.api import address_of

OPTIONS = {"confirm_publish": True, "connect_retries_timeout": 5}


def new_app(**options):
    return Celery(set_as_current=False, **options)


class Settings(unittest.TestCase):
    def test_a_plain_application_gets_safe_settings_and_results(self):
        app = new_app()
        warren_celery.setup(app)
        warren_celery.setup(app)
        self.assertTrue(app.task(new_app, shared=False).acks_late)
        self.assertTrue(app.conf.task_reject_on_worker_lost)
        self.assertEqual(app.conf.worker_prefetch_multiplier, 1)
        self.assertIs(app.conf.worker_enable_prefetch_count_reduction, False)
        self.assertEqual(app.conf.broker_transport_options, OPTIONS)
        self.assertIsInstance(app.backend, warren_celery.Results)

    def test_settings_of_the_application_win(self):
        app = new_app(backend="rpc://")
        app.conf.update(task_acks_late=False, broker_transport_options={"read_timeout": 5})
        self.assertEqual(app.conf.worker_prefetch_multiplier, 4)
        warren_celery.setup(app)
        self.assertEqual((app.conf.task_acks_late, app.conf.worker_prefetch_multiplier), (False, 1))
        self.assertEqual(app.conf.broker_transport_options, {**OPTIONS, "read_timeout": 5})
        self.assertEqual(app.conf.result_backend, "rpc://")

    def test_settings_with_a_namespace_as_in_django_are_loaded_later(self):
        app = new_app()
        settings = SimpleNamespace()
        app.config_from_object(settings, namespace="CELERY")
        warren_celery.setup(app)
        self.assertFalse(app.configured)
        settings.CELERY_WORKER_PREFETCH_MULTIPLIER = 8
        settings.CELERY_BROKER_TRANSPORT_OPTIONS = {"read_timeout": 5}
        self.assertEqual((app.conf.task_acks_late, app.conf.worker_prefetch_multiplier), (True, 8))
        self.assertEqual(app.conf.broker_transport_options, {**OPTIONS, "read_timeout": 5})

    def test_settings_with_old_names_count(self):
        app = new_app()
        app.config_from_object({"CELERYD_PREFETCH_MULTIPLIER": 8})
        warren_celery.setup(app)
        self.assertEqual((app.conf.task_acks_late, app.conf.worker_prefetch_multiplier), (True, 8))

    def test_there_are_no_results_on_request_or_with_another_transport(self):
        for app, results in (new_app(), False), (new_app(broker="memory://"), True):
            warren_celery.setup(app, results=results)
            self.assertIsNone(app.conf.result_backend)
        self.assertTrue(app.send_task("anything").id)

    def test_it_is_too_late_when_tasks_were_used(self):
        app = new_app()
        app.finalize()
        with self.assertRaises(ImproperlyConfigured):
            warren_celery.setup(app)


class Options(unittest.TestCase):
    def test_an_unknown_option_names_the_nearest(self):
        for given, meant in ("lease", "leases"), ("result", "results"), ("stackTraces", "stack_traces"):
            with self.assertRaisesRegex(TypeError, f"'{given}'. Did you mean '{meant}'"):
                warren_celery.setup(new_app(), **{given: True})

    def test_a_switch_is_true_or_false(self):
        for value in "false", None, 0:
            with self.assertRaisesRegex(TypeError, "'stack_traces' .* must be True or False"):
                warren_celery.setup(new_app(), stack_traces=value)

    def test_a_second_call_cannot_change_an_option(self):
        app = new_app()
        warren_celery.setup(app)
        with self.assertRaisesRegex(ImproperlyConfigured, "leases=True cannot take effect"):
            warren_celery.setup(app, leases=True)

    def test_the_result_backend_refuses_unknown_options(self):
        for name, hint in ("queues", "Did you mean 'queue'"), ("visibility_timeout", "It takes 'queue', 'ssl'"):
            app = new_app(result_backend_transport_options={name: "jobs"})
            warren_celery.setup(app)
            with self.assertRaisesRegex(ImproperlyConfigured, f"no option '{name}'. {hint}"):
                app.AsyncResult("any")


class Addresses(unittest.TestCase):
    def test_the_address_follows_from_the_broker_and_the_url(self):
        for broker, url, expected in [
            ("amqp://a:b@one;amqp://a:b@two:5673", None, "http://a:**@one:15672,two:15673/%2F"),
            ("amqps://a:b@one/shop", None, "https://a:**@one:15671/shop"),
            ("amqp://a:b@one/shop", "https://balancer:443", "https://a:**@balancer:443/shop"),
            ("amqp://", "http://c:d@one,[::1]:80/a%2Fb", "http://c:**@one:80,[::1]:80/a%2Fb"),
        ]:
            self.assertEqual(str(address_of(new_app(broker=broker), url)), expected)

    def test_a_wrong_url_is_refused_without_its_password(self):
        for url in "amqp://a:secret@one", "http://a:secret@one:port", "http://a:secret@one/?queue=jobs":
            with self.assertRaises(ImproperlyConfigured) as caught:
                address_of(new_app(), url)
            self.assertNotIn("secret", str(caught.exception))
