"""Reads the output of plugins, and masks what must differ between two servers: ids of transactions, positions, OIDs and times."""

import re
import struct
import time

import psycopg

# From here on, OIDs are not the same in each server.
FIRST_OWN_OID = 10000
SECONDS_BEFORE_2000 = 946_684_800


class Source:
    """A session with slots. Their changes are only peeked at, so they can be read with several sets of options."""

    def __init__(self, url):
        self.url, self.slots = url, []
        self.session = psycopg.connect(url, autocommit=True, prepare_threshold=None)

    def close(self):
        self.session.execute("ROLLBACK")
        for slot in self.slots:
            self.session.execute("SELECT pg_drop_replication_slot(%s)", [slot])
        self.session.close()

    def run(self, script):
        """Each line is sent on its own, so it is a transaction."""
        for line in filter(str.strip, script.splitlines()):
            self.session.execute(line)

    def create_slot(self, plugin, name=None):
        """Slots belong to the cluster, and so their names have that of the database."""
        self.session.execute("SELECT pg_create_logical_replication_slot(%s, %s)", [self.slot(name or plugin), plugin])
        self.slots.append(self.slot(name or plugin))

    def slot(self, name):
        return f"{name}_{self.session.info.dbname}"[:63]

    def rows(self, slot, options, function="pg_logical_slot_peek_binary_changes"):
        """The position, the xid and the data of each."""
        words = [str(word) for option in options.items() for word in option]
        query = f"SELECT lsn::text, xid::text, data FROM {function}(%s, NULL, NULL{', %s::text' * len(words)})"
        rows = [(lsn_number(lsn), int(xid), data) for lsn, xid, data in self.session.execute(query, [self.slot(slot), *words])]
        assert all(lsn for lsn, _, _ in rows) and rows == sorted(rows, key=lambda row: row[0])
        return rows

    def lines(self, plugin, options=None):
        """The output of test_decoding or wal2json, without empty transactions."""
        texts = []
        for lsn, xid, data in self.rows(plugin, options or {}):
            text = data.decode(errors="backslashreplace").replace(f'"{lsn >> 32:X}/{lsn & 0xFFFFFFFF:X}"', "OWN_LSN")
            texts.append(masked(re.sub(rf'(^BEGIN |^COMMIT |"xid": ?){xid}\b', r"\1XID", text)))
        return without_empty_transactions(texts)

    def messages(self, publications, slot="pgoutput", **options):
        """The messages of pgoutput, without descriptions that say nothing new."""
        rows = self.rows(slot, {"proto_version": 1, "publication_names": publications, **options})
        return without_repeated_descriptions(self.decode(rows))

    def decode(self, rows):
        types = dict(self.session.execute("SELECT oid::bigint, typname::text FROM pg_type WHERE oid >= %s::oid", [FIRST_OWN_OID]))
        decoder = Decoder(types)
        return [decoder.message(*row) for row in rows]


def lsn_number(text):
    high, low = text.split("/")
    return int(high, 16) << 32 | int(low, 16)


def masked(text):
    text = re.sub(r'(\(at |"timestamp": ?")\d{4}-\d\d-\d\d \d\d:\d\d:\d\d(\.\d+)?', r"\1TIME", text)
    text = re.sub(r'(lsn": ?)"[0-9A-F]+/[0-9A-F]+"', r"\1LSN", text)
    return re.sub(r'typeoids?": ?(\d+|\[.*?\])', lambda oids: re.sub(r"\d{5,}", "OID", oids[0]), text)


def without_empty_transactions(texts):
    """PostgreSQL shows one for each statement of DDL."""
    kept = []
    for text in texts:
        ends = re.match(r'COMMIT|\{"action":"C"|\s*\]\s*\}$', text)
        if ends and kept and re.match(r'BEGIN|\{"action":"B"|\{[^\[]*"change": ?\[$', kept[-1]):
            kept.pop()
        elif not re.match(r'\{[^\[]*"change": ?\[\s*\]\s*\}$', text):
            kept.append(text)
    return kept


def without_repeated_descriptions(messages):
    """PostgreSQL describes a table again whenever its cache forgets it."""
    kept, types, last = [], [], {}
    for message in messages:
        if message[0] == "type":
            types.append(message)
        elif message[0] == "relation":
            description, types = [*types, message], []
            if last.get(message[2]) != description:
                kept.extend(description)
            last[message[2]] = description
        else:
            kept.append(message)
    return kept


class Decoder:
    """Turns messages of pgoutput into tuples that have each of their bytes, but names for OIDs. It checks positions, xids and times."""

    def __init__(self, types):
        self.types, self.relations = types, {}
        self.rest = b""
        # The commit position, the time and the xid of the open transaction; the position of its Begin, until its first change.
        self.begin = self.first_lsn = None

    def message(self, lsn, xid, data):
        kind, self.rest = chr(data[0]), data[1:]
        if kind == "B":
            self.begin, self.first_lsn = self.take("QqI"), lsn
            assert abs(self.begin[1] / 1e6 + SECONDS_BEFORE_2000 - time.time()) < 3600
        elif kind in "IUDTM" and self.first_lsn:
            assert lsn == self.first_lsn
            self.first_lsn = None
        assert xid == (self.begin[2] if self.begin else 0)
        message = self.body(kind, lsn)
        assert self.rest == b""
        return message

    def body(self, kind, lsn):
        match kind:
            case "B":
                return ("begin",)
            case "C":
                assert self.take("BQQq") == (0, self.begin[0], lsn, self.begin[1]) and self.begin[0] < lsn
                self.begin = None
                return ("commit",)
            case "O":
                return "origin", *self.take("Q"), self.string()
            case "Y":
                return "type", self.type(), self.string(), self.string()
            case "R":
                [oid], schema, name, (identity, count) = self.take("I"), self.string(), self.string(), self.take("cH")
                columns = [(*self.take("B"), self.string(), self.type(), *self.take("i")) for _ in range(count)]
                self.relations[oid] = name, columns
                return "relation", schema, name, identity.decode(), columns
            case "T":
                count, flags = self.take("IB")
                return "truncate", flags, [self.relations[oid][0] for oid in self.take(f"{count}I")]
            case "M":
                (flags, own_lsn), prefix = self.take("BQ"), self.string()
                assert own_lsn == lsn
                return "message", flags, prefix, self.counted()
        name, columns = self.relations[self.take("I")[0]]
        tuples = []
        while self.rest:
            tag, count = self.take("cH")
            assert count == len(columns)
            tuples.append((tag.decode(), *(self.value(column[2]) for column in columns)))
        return {"I": "insert", "U": "update", "D": "delete"}[kind], name, *tuples

    def value(self, column_type):
        """A str for text, bytes for the binary format, None for NULL, and an ellipsis for an unchanged value that was left out."""
        [form] = self.take("c")
        if form in b"nu":
            return None if form == b"n" else ...
        data = self.counted()
        if form == b"t":
            return data.decode(errors="backslashreplace")
        # Arrays and rows name the types of their parts.
        for oid, name in self.types.items() if isinstance(column_type, str) else ():
            data = data.replace(struct.pack(">I", oid), name.encode())
        return data

    def type(self):
        [oid] = self.take("I")
        return self.types.get(oid, oid)

    def string(self):
        text, _, self.rest = self.rest.partition(b"\0")
        return text.decode(errors="backslashreplace")

    def counted(self):
        return self.take(f"{self.take('I')[0]}s")[0]

    def take(self, layout):
        size = struct.calcsize(f">{layout}")
        values, self.rest = struct.unpack(f">{layout}", self.rest[:size]), self.rest[size:]
        return values
