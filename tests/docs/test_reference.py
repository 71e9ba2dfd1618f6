"""Generates docs/reference/commands.md and settings.md from the binary, and compares them with the files.

With UPDATE_GOLDENFILES set, the tests write the files instead.
"""

import os
import re
import textwrap
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import Any

import psycopg
from psycopg.rows import dict_row

from harness import ROOT, holdfast

UPDATE = "UPDATE_GOLDENFILES=1 cargo xtask pytest docs/test_reference.py"

COMMANDS_HEAD = f"""\
# Commands and flags

This page is generated from `holdfast --help`. To change it, edit the help in the code, and run
`{UPDATE}`.

A flag overrides its variable. For `holdfast start`, the variable overrides the key in the TOML file of `--config`.
A duration is a whole number with the unit `ms`, `s`, `min`, `h` or `d`.
A size (`BYTES`) is a number of bytes, or has the unit `kB`, `MB`, `GB` or `TB`, as in `1.5GB`. Each unit is 1,024 times the one before, so `MiB` is the same as `MB`.
In the TOML file, a value with a unit needs quotes.
Each command has `--help`. `holdfast --version` prints the version and the commit.
"""

OTHER_VARIABLES = """\
## Variables without a flag
| variable | meaning |
|---|---|
| `HOLDFAST_LOG` | the filter of a node's [log](../operate/logs-and-traces.md) |
| `HOLDFAST_HISTORY` | the history file of the [SQL shell](sql-shell.md), in place of `~/.holdfast_history` |
| `OTEL_…` | OpenTelemetry's standard variables, for [traces](../operate/logs-and-traces.md) |
"""

SETTINGS_HEAD = f"""\
# Settings

This page is generated from `pg_settings`. To change it, edit the table of settings in the crate `exec-state`, and run
`{UPDATE}`.
The options of a node are [flags](commands.md#holdfast-start), and those of replication are [zones](../operate/placement.md).

| scope | statement |
|---|---|
| one transaction | `SET LOCAL work_mem = '64MB'` |
| one session | `SET work_mem = '64MB'`, or `options=-cwork_mem=64MB` in the connection string |
| new sessions of a role | `ALTER ROLE app SET work_mem = '64MB'` |
| new sessions of a database | `ALTER DATABASE shop SET work_mem = '64MB'` |
| new sessions of the whole cluster | `ALTER ROLE ALL SET work_mem = '64MB'` |

`SHOW name` prints a value, and `RESET name` restores it. The column "set by" applies where [privileges](../operate/privileges.md) are checked.
"""

TIME_UNITS = [("min", 60_000), ("s", 1000), ("ms", 1)]
MEMORY_UNITS = [("GB", 1 << 20), ("MB", 1 << 10), ("kB", 1)]
# For each unit of `pg_settings`: the units in which its values are written.
UNITS = {"ms": TIME_UNITS, "s": [("s", 1)], "kB": MEMORY_UNITS, "8kB": MEMORY_UNITS, "B": [("MB", 1 << 20), ("kB", 1 << 10), ("B", 1)],
         "MB": [("GB", 1 << 10), ("MB", 1)]}
# Each session may give these their present value, so an attempt says nothing about other values.
SET_BY = {"role": "members of the role", "session_authorization": "superuser"}
# Other roles get a warning, and no error.
SET_BY |= {"log_lock_waits": "superuser", "log_min_error_statement": "superuser"}
INT_MAX = str(2**31 - 1)


def test_the_page_of_commands_is_up_to_date(tmp_path):
    config = tmp_path / "holdfast.toml"
    config.write_text("unknown = 1\n")
    keys = re.findall(r"`([a-z-]+)`", holdfast("start", "--config", config)[1].partition("expected one of")[2])
    commands = list(read_commands(["holdfast"]))
    page = commands_page(commands, keys)
    assert keys and all(f"`{key}`" in page for key in keys)
    compare("commands.md", page)


def test_the_page_of_settings_is_up_to_date(secure_node):
    with psycopg.connect(secure_node.url(user="ann"), password="pencil", autocommit=True, row_factory=dict_row) as session:
        settings = session.execute("SELECT * FROM pg_settings ORDER BY lower(name)").fetchall()
        for setting in settings:
            setting["set_by"] = SET_BY.get(setting["name"]) or ("anyone" if may_set(session, setting) else "superuser")
    compare("settings.md", settings_page(settings))


def compare(name: str, generated: str) -> None:
    page = ROOT / "docs/reference" / name
    if "UPDATE_GOLDENFILES" in os.environ:
        page.write_text(generated)
    assert page.read_text() == generated, f"{name} is outdated: run `{UPDATE}`"


@dataclass
class Argument:
    """A flag or a positional argument."""

    syntax: str
    text: str
    variable: str
    default: str


@dataclass
class Command:
    """A command that has no further commands below it."""

    name: str
    about: str
    usage: str
    arguments: dict[str, list[Argument]]


def read_commands(words: list[str]) -> Iterator[Command]:
    # Without the caller's variables, whose values the help would show.
    status, printed = holdfast(*words[1:], "--help", env={})
    assert status == 0, printed
    about, _, rest = printed.partition("\nUsage: ")
    usage, *parts = re.split(r"^(\S.*):\n", rest, flags=re.MULTILINE)
    sections = dict(zip(parts[::2], parts[1::2]))
    if "Commands" not in sections:
        arguments = {title: list(read_arguments(text)) for title, text in sections.items()}
        yield Command(" ".join(words), about.strip(), usage.strip(), arguments)
    for name in re.findall(r"^  (\S+)", sections.get("Commands", ""), re.MULTILINE):
        if name != "help":
            yield from read_commands([*words, name])


def read_arguments(section: str) -> Iterator[Argument]:
    """The text of an argument follows on its line, or on lines that are indented further."""
    for entry in re.split(r"^ {2,6}(?=[-<\[])", section, flags=re.MULTILINE)[1:]:
        syntax, *rest = re.split(r"\s{2,}", entry, maxsplit=1)
        if "--help" not in syntax:
            text, variable = take(r"\[env: (\w+)=?\]", "".join(rest))
            text, default = take(r"\[default: ([^\]]*)\]", text)
            text, choices = take(r"\[possible values: ([^\]]*)\]", text)
            text, _, listed = text.partition("Possible values:")
            values = [code(choice) for choice in choices.split(", ") if choice]
            for value, meaning in re.findall(r"- ([\w-]+):? *(.*)", listed):
                values.append(f"{code(value)} ({prose(meaning[0].lower() + meaning[1:])})" if meaning else code(value))
            text = prose(sentence(text)) + (f" One of {', '.join(values)}." if values else "")
            yield Argument(re.sub(r"[<>]", "", syntax.strip()), text, variable, " ".join(default.split()))


def take(pattern: str, text: str) -> tuple[str, str]:
    """The text without the pattern, and the group of the pattern."""
    match = re.search(rf"\s*{pattern}", text)
    return (text.replace(match[0], ""), match[1]) if match else (text, "")


def commands_page(commands: list[Command], keys: list[str]) -> str:
    overview = [[f"[{code(command.name)}](#{command.name.replace(' ', '-')})", prose(sentence(re.split(r"\.\s", command.about)[0]))]
                for command in commands]
    parts = [COMMANDS_HEAD, table(["command", "purpose"], overview)]
    for command in commands:
        about = "\n".join(prose(sentence(paragraph)) for paragraph in command.about.split("\n\n"))
        parts.append(f"## {command.name}\n{about}\n\n{textwrap.indent(re.sub('[<>]', '', command.usage), '    ')}\n")
        for title, arguments in command.arguments.items():
            if arguments:
                heading = "" if title in ("Arguments", "Options") else f"### {title}\n"
                rows = [argument_row(argument, keys if command.name == "holdfast start" else []) for argument in arguments]
                first = "argument" if title == "Arguments" else "flag"
                parts.append(heading + table([first, "variable", "key", "default", "meaning"], rows))
    return "\n".join([*parts, OTHER_VARIABLES])


def argument_row(argument: Argument, keys: list[str]) -> list[str]:
    key = argument.syntax.split()[0].removeprefix("--")
    is_value = " " not in argument.default and argument.default != "none"
    default = code(argument.default) if is_value else prose(argument.default)
    return [code(argument.syntax), code(argument.variable), code(key) if key in keys else "", default, argument.text]


def may_set(session: psycopg.Connection[Any], setting: dict[str, Any]) -> bool:
    """pg_settings does not say which settings need a superuser, so an ordinary role tries each."""
    try:
        session.execute("SELECT set_config(name, current_setting(name), true) FROM (SELECT %s::text) s (name)", [setting["name"]])
    except psycopg.errors.InsufficientPrivilege:
        return False
    except psycopg.errors.CantChangeRuntimeParam:
        assert setting["context"] == "internal", setting["name"]
    return True


def settings_page(settings: list[dict[str, Any]]) -> str:
    effective, ignored, fixed = [], [], []
    for setting in settings:
        name, default, meaning = code(setting["name"]), default_of(setting), prose(setting["short_desc"])
        if setting["context"] == "internal":
            fixed.append([name, default, meaning])
        elif meaning.startswith("Accepted"):
            note = "" if meaning == "Accepted and ignored." else sentence(meaning.partition("; ")[2].capitalize())
            ignored.append([name, default, values_of(setting), setting["set_by"], note])
        else:
            effective.append([name, default, values_of(setting), setting["set_by"], meaning])
    return "\n".join([
        SETTINGS_HEAD,
        "## Settings that have an effect\n" + table(["setting", "default", "values", "set by", "meaning"], effective),
        "## Ignored settings\nHoldfast accepts and shows these settings of PostgreSQL, so that tools work. They change nothing.\n",
        table(["setting", "default", "values", "set by", "note"], ignored),
        "## Read-only settings\n`SET` fails with 55P02. Some, such as `ssl` and `is_superuser`, show the state of the node or the session.\n",
        table(["setting", "default", "meaning"], fixed),
    ])


def default_of(setting: dict[str, Any]) -> str:
    """The built-in default, which no flag of the node changes."""
    value = setting["boot_val"]
    if setting["unit"] and int(value) > 0:
        amount = int(value) * (8 if setting["unit"] == "8kB" else 1)
        value = next(f"{amount // size}{unit}" for unit, size in UNITS[setting["unit"]] if amount % size == 0)
    return code(value) or "empty"


def values_of(setting: dict[str, Any]) -> str:
    low, high = setting["min_val"], setting["max_val"]
    if setting["enumvals"]:
        return ", ".join(map(code, setting["enumvals"]))
    if setting["unit"]:
        return "size" if setting["unit"].endswith("B") else "time"
    if low is not None:
        return f"{low} or more" if high == INT_MAX else f"{low} to {high}"
    return {"bool": "`on`, `off`", "real": "number", "string": "text"}[setting["vartype"]]


def table(head: list[str], rows: list[list[str]]) -> str:
    """Columns that are empty in all rows are left out."""
    used = [at for at in range(len(head)) if any(row[at] for row in rows)]

    def line(cells: Iterable[str]) -> str:
        return "| " + " | ".join(cell.replace("|", "\\|") for cell in cells) + " |\n"

    return line(head[at] for at in used) + "|---" * len(used) + "|\n" + "".join(line(row[at] for at in used) for row in rows)


def code(text: str) -> str:
    return f"`{text}`" if text else ""


def sentence(text: str) -> str:
    return " ".join(text.split()).removesuffix(".") + "."


def prose(text: str) -> str:
    """Markdown for plain text that may have code in backquotes. Flags and variables become code too."""
    parts = text.split("`")
    for at in range(0, len(parts), 2):
        escaped = re.sub(r"[\\*<]", r"\\\g<0>", parts[at])
        parts[at] = re.sub(r"(?<![\w-])(--[a-z][a-z-]*|[A-Z]+_[A-Z_]+)", r"`\1`", escaped)
    return "`".join(parts)


def test_each_ignored_setting_has_a_reason(secure_node):
    page = (ROOT / "docs" / "reference" / "without-effect.md").read_text()
    with psycopg.connect(secure_node.url()) as session:
        ignored = session.execute("SELECT name FROM pg_settings WHERE short_desc LIKE 'Accepted%'").fetchall()
    assert ignored and [name for (name,) in ignored if f"`{name}`" not in page] == []
