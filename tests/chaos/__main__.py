"""`python -m chaos`, in `tests`: see `--help`, and the README beside this file."""

import argparse
import os
import pathlib
import random
import sys
import tempfile

from .faults import FAULTS
from .outages import OUTAGES
from .run import KINDS, run


def main() -> int:
    parser = argparse.ArgumentParser(prog="cargo xtask chaos", formatter_class=argparse.RawDescriptionHelpFormatter,
                                     description="Breaks real nodes while clients use them.",
                                     epilog="\n".join(f"{name:<16}{fault.__doc__}" for name, fault in KINDS.items()))
    parser.add_argument("--minutes", type=float, default=2)
    parser.add_argument("--nodes", type=int, choices=(1, 3), default=3)
    parser.add_argument("--clients", type=int, default=16)
    parser.add_argument("--faults", type=lambda names: names.split(","), help="names, separated by commas; otherwise all that end by themselves, but no planted ones")
    parser.add_argument("--outages", action="store_true", help="the faults that never end, except those that need root")
    parser.add_argument("--every", type=float, default=10, help="seconds from one fault to the next")
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 32))
    parser.add_argument("--patience", type=float, default=1, help="times the gaps that are wanted: for a busy machine")
    parser.add_argument("--secure", action="store_true", help="TLS between the nodes and to the clients")
    parser.add_argument("--elle", action="store_true", help="further clients append to lists and read them; writes history.edn for Elle")
    parser.add_argument("--commit-wait", action="store_true", help="as --elle, and all of those clients have commit_wait, not half")
    parser.add_argument("--out", type=pathlib.Path, help="where the folder of the run is made")
    options = parser.parse_args()
    known = [name for name, fault in KINDS.items() if fault.alone or options.nodes > 1]
    usual = [name for name in known if name in FAULTS and not FAULTS[name].planted]
    names = options.faults or ([name for name, outage in OUTAGES.items() if not outage.needs_volumes] if options.outages else usual)
    for name in names:
        if name not in known:
            parser.error(f"there is no fault `{name}`" + " that one node alone could have" * (name in KINDS))
    if any(OUTAGES[name].needs_volumes for name in names if name in OUTAGES) and {"set-back", "damaged", "forget"} & set(names):
        parser.error("a fault that replaces a data directory cannot run together with one of a real file system")
    binary = os.environ.get("HOLDFAST_BIN") or parser.error("HOLDFAST_BIN names no binary")
    if options.out:
        options.out.mkdir(parents=True, exist_ok=True)
    folder = tempfile.mkdtemp(prefix=f"{options.seed}-", dir=options.out and options.out.resolve())
    return {"pass": 0, "fail": 1, "unknown": 2}[run(
        folder, binary, options.seed, options.minutes * 60, names, options.patience, options.every, options.nodes, options.clients,
        secure=options.secure, with_lists=options.elle or options.commit_wait, all_wait=options.commit_wait)]


sys.exit(main())
