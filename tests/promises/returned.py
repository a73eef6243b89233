"""Lists the members of all objects that the Python API returns, by following its type hints.

A path has the names that a user writes, as in ("shoal", "play", "guest", "difference"). The class of a
returned object may change its name, because users never import it.
"""

import importlib
import inspect
import typing

from tests.promises.surface import attributes, parameters, result_of, under


def classes_in(hint):
    """Yield Shoal's classes in a hint such as `tuple[StepResult, ...] | None`."""
    kind = typing.get_origin(hint) or hint
    if inspect.isclass(kind) and kind.__module__.startswith("shoal"):
        yield kind
    for argument in typing.get_args(hint):
        yield from classes_in(argument)


def members_of_result(owner, name, listed):
    """Yield the members of what an attribute holds or a function returns, unless its class is ``listed``."""
    try:
        hint = result_of(owner, name)
    except KeyError:  # a member of an enum, or an attribute that is only assigned to
        return
    for kind in set(classes_in(hint)) - listed:
        for member in attributes(kind):
            value = getattr(kind, member, None)
            yield from under((member,), parameters(value) if inspect.isroutine(value) else ())
            yield from under((member,), members_of_result(kind, member, {*listed, kind}))


def returned(promised):
    """Start from all public functions and methods. surface.py lists the members of the public classes."""
    modules = [importlib.import_module(path) for path in ("shoal", "shoal.judge")]
    public = {(module, name): getattr(module, name) for module in modules for name in module.__all__}
    classes = set(filter(inspect.isclass, public.values()))
    for (module, name), value in public.items():
        start = module.__name__, name
        if inspect.isclass(value):
            for member in attributes(value):
                yield from ((*start, member, *path) for path in members_of_result(value, member, classes))
        elif inspect.isroutine(value):
            yield from ((*start, *path) for path in members_of_result(module, name, classes))
