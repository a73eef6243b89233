"""Lists the workload models, from which the workload keys of scenario files are derived.

To add a model, subclass WorkloadModel, list the class here, and add its checker to JUDGES in shoal/judge.
"""

from shoal.scenario.workload_models.base import WorkloadModel
from shoal.scenario.workload_models.causal import CausalModel
from shoal.scenario.workload_models.growing import AtLeastOnceQueueModel, CounterModel, QueueModel, SetModel
from shoal.scenario.workload_models.lists import AppendOnlyLogModel, ListAppendModel
from shoal.scenario.workload_models.lock import LockModel
from shoal.scenario.workload_models.registers import CasRegisterModel, RegisterModel

_ROWS: tuple[type[WorkloadModel], ...] = (
    RegisterModel,
    CasRegisterModel,
    CounterModel,
    SetModel,
    QueueModel,
    LockModel,
    AtLeastOnceQueueModel,
    AppendOnlyLogModel,
    ListAppendModel,
    CausalModel,
)
MODELS = {model.name: model for model in _ROWS}
_KEYS = {model.name: model.functions | model.optional for model in _ROWS}
FUNCTIONS = {
    function: f"The command with which a client performs the operation `{function}`. "
    f"The models that use it are: {', '.join(name for name in _KEYS if function in _KEYS[name])}."
    for functions in _KEYS.values()
    for function in functions
}
"""The keys of a workload that hold commands, each with its description."""
