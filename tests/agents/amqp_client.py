"""An AMQP client for Debian's Python, which has pika.

    publish HOST QUEUE TYPE COUNT SECONDS   prints the numbers that were confirmed
    consume HOST QUEUE                      prints the numbers in the queue
    read HOST QUEUE                         prints them, and leaves them there

It logs in as `app`. `publish` ends at the first error, or after SECONDS.
"""

import signal
import sys

import pika


def main(action, host, queue, kind="", count=0, seconds=120):
    signal.alarm(int(seconds))
    login = pika.PlainCredentials("app", "CHANGE-ME")
    where = pika.ConnectionParameters(host, credentials=login, heartbeat=0)
    connection = pika.BlockingConnection(where)
    channel = connection.channel()
    if action == "publish":
        channel.queue_declare(queue, durable=True, arguments={"x-queue-type": kind})
        channel.confirm_delivery()
        persistent = pika.BasicProperties(delivery_mode=2)
        for number in range(int(count)):
            channel.basic_publish("", queue, str(number), persistent, mandatory=True)
            print(number, flush=True)  # noqa: T201  # The result.
    elif action == "read":
        channel.basic_qos(prefetch_count=65535)  # A quorum queue sends 2,000 without.
        for _, _, body in channel.consume(queue, inactivity_timeout=3):
            if body is None:
                break
            print(body.decode())  # noqa: T201  # The result.
    else:
        while body := channel.basic_get(queue, auto_ack=True)[2]:
            print(body.decode())  # noqa: T201  # The result.
    connection.close()


if __name__ == "__main__":
    main(*sys.argv[1:])
