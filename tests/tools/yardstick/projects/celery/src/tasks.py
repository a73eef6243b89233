"""Defines the queue and its job."""

import os
import time

import redis
from celery import Celery

queue = Celery("tasks", broker="redis://redis/0")
if os.environ["VARIANT"] == "fixed":
    # A worker looks for overdue jobs when it starts, and then only every 100 s.
    # So the timeout must be shorter than a restart.
    queue.conf.update(task_acks_late=True, broker_transport_options={"visibility_timeout": 1})
store = redis.Redis("redis", db=1)


@queue.task
def render(name):
    time.sleep(0.5)
    # Celery also acknowledges a job that has raised an exception, so the job itself must try again.
    while True:
        try:
            return store.set(name, 1)
        except redis.RedisError:
            time.sleep(1)
