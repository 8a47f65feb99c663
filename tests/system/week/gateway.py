"""The web server in front of examples/shell/web.sh. Usage: gateway.py SCRIPT"""

import os
import signal
import subprocess
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

SCRIPT = sys.argv[1]


class Server(ThreadingHTTPServer):
    daemon_threads = False
    request_queue_size = 128


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response_only(200)
        self.end_headers()

    def do_POST(self) -> None:
        code = subprocess.call([SCRIPT, "charge", self.path.removeprefix("/charge/")])
        self.send_response_only(503 if code else 200)
        self.end_headers()


with Server(("127.0.0.1", int(os.environ["PORT"])), Handler) as server:
    background = subprocess.Popen([SCRIPT])
    signal.signal(signal.SIGTERM, lambda *_: background.terminate())
    threading.Thread(target=server.serve_forever).start()
    background.wait()
    server.shutdown()
sys.exit(background.returncode)
