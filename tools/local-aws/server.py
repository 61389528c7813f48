"""A local AWS for the tests and the demo: Auto Scaling, EC2, EBS, EventBridge, S3, SQS, Step Functions and STS.

    python server.py --port 0 [--until-stdin-closes]

It prints `listening on http://127.0.0.1:PORT` once it can answer. A request's access key id is a 12-digit number, which
selects the account. So tests in real time can share a server.

With `--until-stdin-closes`, each line of input begins a scenario: the server forgets all accounts, follows the simulated
clock in the folder that the line names, and prints `ready`.
"""

import argparse
import functools
import gc
import os
import signal
import socket
import sys
import threading
import traceback
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from socketserver import TCPServer, ThreadingMixIn

from botocore.loaders import JSONFileLoader

# moto reads these when it is imported. Its default images would add 1,301 snapshots of other owners.
os.environ["MOTO_EC2_LOAD_DEFAULT_AMIS"] = "false"
os.environ.setdefault("AWS_DEFAULT_REGION", "us-east-1")
# An account id in the environment would override the one in the request.
os.environ.pop("MOTO_ACCOUNT_ID", None)
# For each new session, moto also reads the list of regions, and would parse the same megabytes of JSON again.
load_once = functools.cache(JSONFileLoader().load_file)
JSONFileLoader.load_file = lambda _, path: load_once(path)

import clock  # noqa: E402
import control  # noqa: E402
import etcds  # noqa: E402
import gateway  # noqa: E402
from chunked import read_body  # noqa: E402
from gateway import Answer, Request  # noqa: E402


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    # Clients keep their connections. With Nagle's algorithm, a delayed ACK would cost 40 ms per call.
    disable_nagle_algorithm = True

    def answer(self) -> None:
        body = read_body(self.headers, self.rfile)
        if body is None:
            # This is the rest of a call that a killed process had begun to send. Such a call counts as lost.
            return self.hang_up()
        path, _, query = self.path.partition("?")
        request = Request(self.command, path, query, self.headers, body)
        try:
            handle = control.handle if path.startswith("/_local/") else gateway.handle
            answer = handle(request)
        except ConnectionError:
            # The call was delayed beyond the end of its scenario.
            answer = None
        except Exception:
            traceback.print_exc()
            answer = Answer(500, "text/plain", traceback.format_exc().encode())
        if answer is None:
            self.hang_up()
        else:
            self.send(answer)

    do_GET = do_HEAD = do_POST = do_PUT = do_PATCH = do_DELETE = answer

    def send(self, answer: Answer) -> None:
        self.send_response_only(answer.status)
        self.send_header("Date", answer.date or self.date_time_string(clock.now()))
        self.send_header("Content-Type", answer.content_type)
        self.send_header("Content-Length", str(len(answer.body) if answer.length is None else answer.length))
        for name, value in answer.headers.items():
            self.send_header(name, value)
        self._headers_buffer.append(b"\r\n")
        head, self._headers_buffer = b"".join(self._headers_buffer), []
        body = b"" if self.command == "HEAD" else answer.body
        # One write wakes the client only once, and this one does not copy the body first.
        self.connection.sendmsg([head, body[: len(body) // 2] if answer.truncated else body])
        if answer.truncated:
            self.hang_up()

    def hang_up(self) -> None:
        self.close_connection = True
        try:
            self.connection.shutdown(socket.SHUT_RDWR)
        except OSError:
            pass

    def log_message(self, *_: object) -> None:
        pass


class Server(ThreadingMixIn, TCPServer):
    daemon_threads = True
    allow_reuse_address = True
    request_queue_size = 256

    def handle_error(self, *_: object) -> None:
        # A client that disconnects, for example a killed test, needs no message.
        if not isinstance(sys.exception(), ConnectionError):
            traceback.print_exc()


def exit_now(*_: object) -> None:
    # There is nothing to save, and threads may be sleeping in an injected delay.
    etcds.close_all()
    os._exit(0)


def serve_scenarios() -> None:
    try:
        for line in sys.stdin:
            control.delete_all_accounts()
            clock.follow(Path(line.rstrip("\n")))
            print("ready", flush=True)
    except Exception:
        traceback.print_exc()
    exit_now()


def main() -> None:
    arguments = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    arguments.add_argument("--port", type=int, default=0, help="0 takes any free one")
    arguments.add_argument("--until-stdin-closes", action="store_true", help="exit when the parent process is gone")
    options = arguments.parse_args()

    signal.signal(signal.SIGTERM, exit_now)
    signal.signal(signal.SIGINT, exit_now)
    if options.until_stdin_closes:
        threading.Thread(target=serve_scenarios, daemon=True).start()

    # Python would otherwise search all of moto's objects for garbage again and again.
    gc.freeze()

    server = Server(("127.0.0.1", options.port), Handler)
    print(f"listening on http://127.0.0.1:{server.server_address[1]}", flush=True)
    server.serve_forever()


if __name__ == "__main__":
    main()
