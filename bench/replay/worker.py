"""``python -m bench.replay.worker <plan> <pace>``: run the replay worker as in a pod, and measure it.

The last line of output is a `Run` as JSON, whose time starts before the worker connects. This module imports nothing
that a worker doesn't import.
"""

import asyncio
import json
import os
import sys
from dataclasses import asdict
from pathlib import Path

from bench.replay.measured import Watch
from sluice.worker.assignment import Assignment
from sluice.worker.process import Worker

if __name__ == "__main__":
    os.environ["OPENBLAS_NUM_THREADS"] = "1"  # as its command does
    plan, pace = (Path(argument) for argument in sys.argv[1:])
    worker = Worker(Assignment.read(plan), plan.parent, 0, pace)
    watch = Watch()
    asyncio.run(worker.run())
    print(json.dumps(asdict(watch.read())))
