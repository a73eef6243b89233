"""Maps each model name, such as "set", to its checks, and provides the entry point ``judge``."""

import dataclasses
from collections.abc import Iterable

import msgspec

from shoal.judge.by_model import causal, databases, missing, objects, streams
from shoal.judge.by_model.final_reads import (
    judge_duplicated_values,
    judge_with_final_reads,
    keep_only_first_finding,
)
from shoal.judge.by_model.terms import FinalState, JudgeOptions, ModelVerdict, Operations, WorkloadModelJudge
from shoal.judge.history import History, Operation, Outcome
from shoal.judge.jepsen import READS, TRANSACTION
from shoal.judge.values import counted, with_distinct_booleans
from shoal.judge.verdict import Verdict

_LOCK = WorkloadModelJudge(objects.judge_lock, {"acquire": "any", "release": "any"})
JUDGES = {
    "register": WorkloadModelJudge(
        objects.judge_register,
        {"write": "any", "read": "any"},
        missing.missing_register_writes,
        missing.has_register_replica_caught_up,
        has_initial=True,
    ),
    "cas-register": WorkloadModelJudge(
        objects.judge_cas_register,
        {"write": "any", "cas": "pair", "read": "any"},
        missing.missing_register_writes,
        missing.has_register_replica_caught_up,
        has_initial=True,
    ),
    "causal": WorkloadModelJudge(
        causal.judge_causal,
        {"write": "any", "read": "any"},
        index_missing=causal.index_overwritten_values,
        explain_missing=causal.explain_replacement,
        converges=True,
    ),
    "counter": WorkloadModelJudge(
        objects.judge_counter,
        {"add": "number", "read": "any"},
        missing.missing_additions,
        missing.has_counter_replica_caught_up,
    ),
    "set": WorkloadModelJudge(
        objects.judge_set,
        {"add": "any", "read": "list"},
        missing.missing_values,
        missing.has_collection_replica_caught_up,
        has_lists=True,
    ),
    "queue": WorkloadModelJudge(
        objects.judge_queue, {"enqueue": "any", "dequeue": "any"}, missing.missing_queue_items
    ),
    "lock": _LOCK,
    "total-queue": WorkloadModelJudge(
        streams.judge_unordered_queue,
        {"enqueue": "any", "dequeue": "any", "drain": "list"},
        missing.missing_queue_items,
    ),
    "log": WorkloadModelJudge(
        streams.judge_log,
        {"append": "any", "read": "list"},
        missing.missing_values,
        missing.has_collection_replica_caught_up,
        has_lists=True,
        has_order=True,
    ),
    "list-append": WorkloadModelJudge(
        databases.judge_list_append,
        {TRANSACTION: "append"},
        missing.missing_values,
        missing.has_collection_replica_caught_up,
        has_lists=True,
        has_order=True,
    ),
    "rw-register": WorkloadModelJudge(databases.judge_rw_register, {TRANSACTION: "w"}),
    "mutex": _LOCK,
    "kafka": WorkloadModelJudge(streams.judge_kafka, {}),
}


def judge(
    name: str,
    history: Iterable[Operation],
    terms: JudgeOptions | None = None,
    ending: FinalState | None = None,
) -> ModelVerdict:
    """Judge a history against the model ``name``, such as "register", "set" or "queue".

    Pass ``ending``, the system's state at the end, if the history has final reads (operations in the phase
    "final"). For a model that allows stale reads, only final reads can prove that a write is lost. Raises
    ValueError if the operations do not fit the model.
    """
    operations = [_with_json_equality(operation) for operation in history]
    terms = terms or JudgeOptions()
    terms = msgspec.structs.replace(terms, initial=with_distinct_booleans(terms.initial))
    try:
        judged = _run_checks(JUDGES[name], operations, terms, ending)
    except (TypeError, LookupError) as error:
        raise ValueError(f"an argument or a result has the wrong form for a {name}: {error}") from error
    if isinstance(history, History):
        judged = judged._replace(verdict=Verdict(undecided=tuple(history.gaps)) + judged.verdict)
    return judged._replace(sentence=_summary_sentence(name, operations, judged))


def _with_json_equality(operation: Operation) -> Operation:
    """Return an operation in whose values true differs from 1, and false from 0."""
    key, argument = with_distinct_booleans(operation.key), with_distinct_booleans(operation.argument)
    result = operation.result
    is_success_flag = isinstance(result, bool) and operation.function not in READS
    if not is_success_flag:
        result = with_distinct_booleans(result)
    if (key, argument, result) == (operation.key, operation.argument, operation.result):
        return operation
    return dataclasses.replace(operation, key=key, argument=argument, result=result)


def _run_checks(
    model: WorkloadModelJudge, history: Operations, terms: JudgeOptions, ending: FinalState | None
) -> ModelVerdict:
    if ending is None:
        judged = model.of_history(history, terms)
        judged = judged._replace(headlines=keep_only_first_finding(judged.verdict.findings, judged.sentence))
    else:
        judged = judge_with_final_reads(model, history, terms, ending)
    if not model.has_lists or terms.is_eventual:  # eventual.py finds doubled values itself
        return judged
    doubled, verdict = judge_duplicated_values(history)
    return judged._replace(
        verdict=judged.verdict + verdict, doubled=doubled, headlines=(*judged.headlines, *verdict.findings)
    )


def _summary_sentence(name: str, history: Operations, judged: ModelVerdict) -> str:
    if judged.lost is not None and judged.lost.number:
        return judged.headlines[0].sentence.partition(":")[0]  # the count, without the examples
    if judged.headlines:
        return judged.headlines[0].sentence
    if judged.verdict.undecided:
        return f"not decided: {judged.verdict.undecided[0]}"
    confirmed = sum(operation.outcome is Outcome.OK for operation in history)
    if confirmed == 1:
        return judged.sentence or f"the only confirmed operation is linearizable as a {name}"
    return judged.sentence or f"all {counted(confirmed, 'confirmed operation')} are linearizable as a {name}"
