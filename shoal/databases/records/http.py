"""The record of any store that speaks HTTP. The workload describes its requests."""

from shoal.databases.record import Database

RECORD = Database(
    name="http",
    driver="",  # its session reads those requests from the scenario, so it lies in shoal/runs/ready_clients
    models=("register", "causal"),
    consistencies=("default",),
    login_keys=(),
    port=80,
)
