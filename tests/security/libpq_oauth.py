"""Logs in through OAUTHBEARER: `python libpq_oauth.py LIBPQ URL < TOKEN`.

It prints `system_user` or the error, and each request that libpq has made for a token.
"""

import ctypes
import json
import sys
from ctypes import c_char_p, c_int, c_void_p

PQAUTHDATA_OAUTH_BEARER_TOKEN = 1
CONNECTION_OK = 0


class BearerRequest(ctypes.Structure):
    _fields_ = [("openid_configuration", c_char_p), ("scope", c_char_p), ("poll", c_void_p), ("cleanup", c_void_p),
                ("token", c_void_p), ("user", c_void_p)]


def main() -> None:
    libpq = ctypes.CDLL(sys.argv[1])
    token = ctypes.create_string_buffer(sys.stdin.buffer.read())
    requests = []

    @ctypes.CFUNCTYPE(c_int, c_int, c_void_p, c_void_p)
    def hook(kind: int, _connection: int, data: int) -> int:
        if kind != PQAUTHDATA_OAUTH_BEARER_TOKEN:
            return 0
        request = BearerRequest.from_address(data)
        requests.append([request.openid_configuration.decode(), (request.scope or b"").decode()])
        request.token = ctypes.addressof(token)
        return 1

    libpq.PQsetAuthDataHook(hook)
    libpq.PQconnectdb.restype = libpq.PQexec.restype = c_void_p
    libpq.PQerrorMessage.restype = libpq.PQgetvalue.restype = c_char_p
    connection = c_void_p(libpq.PQconnectdb(sys.argv[2].encode()))
    if libpq.PQstatus(connection) == CONNECTION_OK:
        said = libpq.PQgetvalue(c_void_p(libpq.PQexec(connection, b"SELECT system_user")), 0, 0)
    else:
        said = libpq.PQerrorMessage(connection)
    libpq.PQfinish(connection)
    print(json.dumps([said.decode(), requests]))


if __name__ == "__main__":
    main()
