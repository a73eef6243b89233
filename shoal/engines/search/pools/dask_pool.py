"""Distributes work over a Dask cluster. If a worker dies, Dask reschedules its tasks on another.

Dask sends pickles: anyone who can reach its scheduler can run code on all its workers, and on this machine.
"""

from collections.abc import Iterator
from concurrent.futures import Executor
from contextlib import contextmanager
from typing import Any
lazy from importlib.metadata import version

from shoal.node.errors import Failed, InvalidParameter
from shoal.system.advice.packages import python_install_command
from shoal.system.linux.root_advice import is_in_image
from shoal.system.machine import timeouts
from shoal.system.machine.installation import manual_page

CONNECT_S = 10
WORKER_S = 600
"""Timeout for the first worker to connect. It may be waiting in a Slurm queue."""


@contextmanager
def dask_executor(address: str, *, insecure: bool) -> Iterator[Executor | None]:
    """Connect to the Dask scheduler at ``address``, and yield an executor. Yield None for an empty address.

    The certificates for tls:// come from Dask's configuration (distributed.comm.tls). Raises
    InvalidParameter, Failed.
    """
    if not address:
        yield None
        return
    if not address.startswith(("tls://", "tcp://") if insecure else "tls://"):
        raise InvalidParameter(
            f'write the scheduler as tls://HOST:8786, not "{address}". tcp:// needs --insecure, '
            "because everybody on the network can then run code on your machines"
        )
    try:
        import distributed
    except ImportError:
        # In the console, the command shoal does not see the packages that pip installs.
        then = ', and start Shoal as "python -m shoal"' if is_in_image() else ""
        install = python_install_command("distributed")
        raise Failed(f"--on needs Dask, here and on all workers: {install}{then}") from None
    dask: Any = distributed
    try:
        if address.startswith("tls://") and not dask.Security().get_connection_args("client")["ssl_context"]:
            raise Failed(
                "Dask has no certificates: set distributed.comm.tls "
                f"(see {manual_page('reference/experiments/search.md')})"
            )
        client = dask.Client(
            address, timeout=CONNECT_S * timeouts.timeout_scale_factor(), set_as_default=False
        )
    except (OSError, ValueError, RuntimeError) as error:
        raise Failed(f"no Dask scheduler answers at {address}: {error}") from None
    with client:
        try:
            client.wait_for_workers(1, timeout=WORKER_S * timeouts.timeout_scale_factor())
        except TimeoutError:
            raise Failed(f"the scheduler has no worker: start some with dask worker {address}") from None
        for worker, worker_version in client.run(version, "shoal", on_error="return").items():
            if worker_version != version("shoal"):
                raise Failed(f"the worker {worker} lacks Shoal {version('shoal')}: install it there")
        yield client.get_executor(pure=False)
