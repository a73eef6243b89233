"""Orders the planned experiments, so that a short run finds what matters most."""

from collections import Counter
from collections.abc import Collection

from shoal.trial.plan.experiment import Experiment, Method

_FAILED_CALLS = (Method.ANSWER_503, Method.LOSE_REQUEST, Method.LOSE_ONCE, Method.LOSE_SILENTLY)


def in_order(
    experiments: Collection[Experiment], callers: Collection[str], testers: Collection[str]
) -> list[Experiment]:
    """Put first what may show wrong data. Then each method runs for all services before the next.

    ``callers`` are the services that call others.
    """
    methods, counts, earlier_of_kind = list(Method), Counter[object](), {}
    for site in sorted(
        dict.fromkeys(one.site for one in experiments if one.site), key=lambda site: site.skip
    ):
        earlier_of_kind[site] = counts[site.link, site.kind]
        counts[site.link, site.kind] += 1

    def rank(experiment: Experiment) -> tuple[int, ...]:
        site, is_caller = experiment.site, experiment.service in callers
        is_likely = _may_show_wrong_data(experiment, testers)
        is_further_place = experiment.method is Method.LOSE_REPLY and not is_likely
        return (
            not is_likely,
            methods.index(Method.NEW_ADDRESS if is_further_place else experiment.method),
            is_further_place,
            # Proxies have the longest timeouts, so their waits begin first.
            experiment.method in (Method.HOLD_REPLY, Method.HOLD_CONNECT) and not is_caller,
            earlier_of_kind[site] if site else 0,
            site is not None and not site.serves_write,
            is_caller,
        )

    return sorted(experiments, key=rank)


def _may_show_wrong_data(experiment: Experiment, testers: Collection[str]) -> bool:
    """Return whether an experiment can make a write arrive twice, or make a request do without one."""
    if (site := experiment.site) is None:
        return False
    if experiment.method is Method.LOSE_REPLY:
        # Where no request tells the places of a kind apart, they are often the same code.
        return site.number == 1 or bool(site.parent) or experiment.caller not in testers
    if experiment.method is Method.CUT_REPLY:
        return site.serves_write
    return experiment.method in _FAILED_CALLS and site.is_write and bool(site.parent)
