"""A proxy that records what passes, and can limit the bandwidth of each connection."""

import contextlib
import socket
import threading
import time


class Relay:
    """Passes connections on to an address. `streams` has the bytes of each direction of each connection."""

    def __init__(self, target: str, bytes_per_second: int | None = None) -> None:
        host, _, port = target.rpartition(":")
        self.target = (host, int(port))
        self.bytes_per_second = bytes_per_second
        self.streams: list[bytearray] = []
        self.is_blocked = False  # While set, each connection ends at its next bytes.
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.addr = f"127.0.0.1:{self.listener.getsockname()[1]}"
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.serve, args=self.listener.accept()[:1], daemon=True).start()

    def serve(self, client: socket.socket) -> None:
        with contextlib.suppress(OSError), client, socket.create_connection(self.target) as server:
            back = threading.Thread(target=self.copy, args=(server, client), daemon=True)
            back.start()
            self.copy(client, server)
            back.join()

    def copy(self, source: socket.socket, sink: socket.socket) -> None:
        self.streams.append(seen := bytearray())
        with contextlib.suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while (data := source.recv(1 << 16)) and not self.is_blocked:
                seen += data
                sink.sendall(data)
                if self.bytes_per_second:
                    time.sleep(len(data) / self.bytes_per_second)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_WR)

    def close(self) -> None:
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()
