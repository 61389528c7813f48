"""Runs ministack on the listening socket whose descriptor is the argument. emulator.py starts this script."""

import asyncio
import os
import signal
import sys
import threading

from hypercorn.asyncio import serve
from hypercorn.config import Config
from ministack.app import app

import corrections


def end_with_the_test() -> None:
    """Standard input closes even if the test is killed. The functions are in the group that this process leads."""
    sys.stdin.read()
    os.killpg(os.getpid(), signal.SIGKILL)


if __name__ == "__main__":
    threading.Thread(target=end_with_the_test, daemon=True).start()
    corrections.apply()
    # A client could send a call on an idle connection just when the server closes it. So connections outlive a test.
    config = Config.from_mapping(bind=[f"fd://{sys.argv[1]}"], keep_alive_timeout=3600, loglevel="ERROR")
    asyncio.run(serve(app, config))
