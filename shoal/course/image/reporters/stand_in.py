"""What a guarded copy of a submitted Python file does in the tests, in place of running its code."""

import builtins
import functools
import os
import sys
from types import FunctionType, ModuleType
from typing import Any

from . import reporter, worker
from .confinement import python_command
from .remote import Worker

RUNNER_HOOKS = ("_", "pytest", "load_tests")
"""How the names begin with which a module of tests steers its runner."""


@functools.cache
def _worker_of(process: int, plan: str) -> Worker:
    return Worker(plan)


def stand_in(marker: FunctionType, file: str, plan: str) -> None:
    """Run a script in confinement, or make its namespace lead to the module in the confined worker.

    ``marker`` is a function that the guarded copy has defined.
    """
    namespace = marker.__globals__
    name, spec = namespace.get("__name__", ""), namespace.get("__spec__")
    if spec is not None and not reporter.is_installed():
        raise ImportError(f"{file} may hide a library, because the tests' environment was cleared")
    # runpy and exec give a file another namespace than Python's first, or that of a file of the tests.
    if namespace is reporter.MAIN and namespace.get("__file__") == marker.__code__.co_filename:
        command = python_command("confinement", plan, sys.executable, *sys.orig_argv[1:])
        os.execv(command[0], command)  # noqa: S606 - no shell
    owner = _worker_of(os.getpid(), plan)
    if name == "__main__":
        module = owner.call(worker.run_as_main, file, sys.argv)
    else:
        module = owner.call(worker.load_module, name if spec else "submission", file)

    def public_names(taken: dict[str, Any]) -> list[str]:
        """Return what `import *` gets. It replaces nothing that the tests have already."""
        names = map(str, owner.call(getattr, module, "__all__", None) or owner.call(dir, module))
        return [
            each
            for each in names
            if not (each.startswith(RUNNER_HOOKS) or each in taken or hasattr(builtins, each))
        ]

    def attribute(wanted: str) -> Any:
        return public_names(sys._getframe(1).f_globals) if wanted == "__all__" else getattr(module, wanted)

    class StandIn(ModuleType):
        """Passes changes on, such as those of `mock.patch`."""

        def __setattr__(self, key: str, value: object) -> None:
            if key.startswith("__") or isinstance(value, ModuleType):  # these come from the import system
                super().__setattr__(key, value)
            else:
                setattr(module, key, value)

        def __delattr__(self, key: str) -> None:
            delattr(module, key)

    if spec is None:  # as after exec or runpy, which leave only the namespace
        namespace.update({each: getattr(module, each) for each in public_names(namespace)})
        return
    namespace.update(__getattr__=attribute, __dir__=lambda: public_names({}))
    if getattr(sys.modules.get(name), "__dict__", None) is namespace:
        sys.modules[name].__class__ = StandIn
