"""Judges and exports history files in Jepsen's format. An exported file keeps the verdict of its run."""

import dataclasses
import shlex
from collections.abc import Hashable, Iterator, Sequence
from pathlib import Path

import msgspec
from msgspec.structs import replace

from shoal.judge import Finding, Operation, Outcome, Verdict, jepsen
from shoal.judge.by_model.databases import as_transaction, implied_isolation_level
from shoal.judge.by_model.table import JUDGES, judge
from shoal.judge.by_model.terms import FinalState, JudgeOptions, ModelVerdict
from shoal.judge.isolation.levels import LEVELS
from shoal.judge.jepsen import TRANSACTION, BadHistory, escape_surrogates
from shoal.judge.values import canonical_json
from shoal.scenario.results.workload_result import UnwrittenValue, WorkloadResult, with_isolation_anomalies
from shoal.scenario.workload_models.history_files import read_text
from shoal.scenario.workload_models.unstated import infer_initial_register_value, merge_renumbered_processes
from shoal.system.decoding import prepared

NAMES = tuple(name for name, model in JUDGES.items() if model.functions)


class ExportedRunMetadata(
    msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True, forbid_unknown_fields=True
):
    """Metadata in an exported history file, with which the file gets the same verdict as its original run.

    It holds the judge's options, the system's final state, and failures that the history does not show.
    """

    terms: JudgeOptions = JudgeOptions()
    ending: FinalState | None = None
    undecided: tuple[str, ...] = ()
    """Why the history cannot pass, such as a fault that came too early."""
    not_recovered: tuple[tuple[str, float], ...] = ()
    unwritten_values: tuple[UnwrittenValue, ...] = ()
    is_excused: bool = False
    """Whether a problem of Shoal or of the machine can explain the run's findings."""


def export_history(history: Sequence[Operation], name: str, note: ExportedRunMetadata) -> Iterator[str]:
    """Yield the lines of a history file in Jepsen's format. ``name`` is the name of the model."""
    if TRANSACTION in JUDGES[name].functions:
        history = [as_transaction(operation) for operation in history]
    return jepsen.lines(history, msgspec.to_builtins(note))


def judge_history_file(
    file: Path,
    name: str,
    isolation: str,
    initial: Hashable = None,
    *,
    default: ExportedRunMetadata | None = None,
) -> WorkloadResult:
    """Check a history file in Jepsen's format against the model ``name``, such as "register".

    ``default`` stands in for the run metadata of Shoal's exports if the file has none. Raises BadHistory and
    OSError.
    """
    model = JUDGES[name]
    if isolation and TRANSACTION not in model.functions:
        raise BadHistory(f"a {name} has no transactions: leave out --isolation")
    if initial is not None and not model.has_initial:
        raise BadHistory(f"a {name} has no initial value: leave out --initial")
    text = read_text(file)
    history = jepsen.parse(text, str(file), model.functions)
    known = _parse_run_metadata(text, file) or default
    note = known or ExportedRunMetadata()
    terms = replace(note.terms, initial=initial)
    if isolation and (isolation,) != terms.isolation:
        terms = replace(terms, isolation=(isolation,))
        if note.ending is None:  # the reasons of a Maelstrom run include its findings at its own level
            note = replace(note, undecided=())
    try:
        judged = apply_run_metadata(judge(name, history, terms, note.ending), note)
    except ValueError as error:
        raise BadHistory(f"the values in {file} do not fit a {name}: {error}") from None
    if known is None and judged.verdict.findings:
        judged = _adjust_failure_for_missing_metadata(judged, name, history, terms)
    sentence = judged.sentence
    if judged.verdict.findings and judged.isolation is None:
        sentence = f"{judged.verdict.findings[0].kind}: {sentence}"
    result = WorkloadResult(
        name=escape_surrogates(file.name),
        model=name,
        sentence=sentence,
        verdict=judged.verdict,
        began=min((operation.begin for operation in history), default=0.0),
        ended=max((operation.begin for operation in history), default=0.0),
        confirmed=sum(operation.outcome is Outcome.OK for operation in history),
        lost=None if judged.lost is None else judged.lost.number,
        doubled=judged.doubled,
    )
    return with_isolation_anomalies(result, judged.isolation, terms.isolation)


def _adjust_failure_for_missing_metadata(
    failed: ModelVerdict, name: str, history: Sequence[Operation], terms: JudgeOptions
) -> ModelVerdict:
    """Adjust a failed verdict that may only be due to information missing from a Jepsen history.

    If a register may have had an initial value, add a hint. If a lock's history is legal once renumbered
    processes count as one client, make the verdict undecided.
    """
    model = JUDGES[name]
    if (
        model.has_initial
        and terms.initial is None
        and (value := infer_initial_register_value(history)) is not None
    ):
        option = f"--initial {shlex.quote(canonical_json(value))}"
        hint = f"A register starts empty: if yours has an initial value, give it, as in {option}"
        first, *others = failed.verdict.findings
        findings = dataclasses.replace(first, sentence=f"{first.sentence}. {hint}"), *others
        verdict = Verdict(findings, failed.verdict.undecided)
        return failed._replace(sentence=f"{failed.sentence}. {hint}", verdict=verdict)
    if "release" in model.functions and all(operation.client.startswith("process ") for operation in history):
        joined = merge_renumbered_processes(history)
        if joined != history and not judge(name, joined, terms).verdict.findings:
            reason = (
                'a process released a lock that it may have held under its number before an "info": '
                'add "client_name" to the events'
            )
            return ModelVerdict(Verdict(undecided=(reason,)), f"not decided: {reason}")
    return failed


def _parse_run_metadata(text: str, file: Path) -> ExportedRunMetadata | None:
    wrong = f'{file}: the field "shoal" of the first event is not what --keep writes'
    try:
        note: ExportedRunMetadata | None = msgspec.convert(
            jepsen.read_run_metadata(text, str(file)), prepared(ExportedRunMetadata | None)
        )
    except (msgspec.ValidationError, UnicodeError) as error:
        raise BadHistory(f"{wrong}: {error}") from None
    if note is not None:
        levels = {*map(implied_isolation_level, note.terms.isolation)}
        if not levels or not levels <= LEVELS.keys():
            raise BadHistory(f"{wrong}: it has no known level of isolation")
    return note


def apply_run_metadata(judged: ModelVerdict, note: ExportedRunMetadata) -> ModelVerdict:
    """Adjust the verdict on an exported history so that it matches the verdict of the original run.

    ``note`` holds what the history cannot show: further findings, and reasons why the run was undecided.
    """
    findings = tuple(value.to_finding() for value in note.unwritten_values)
    findings += tuple(Finding("recovery", sentence, at) for sentence, at in note.not_recovered)
    if findings:
        sentence = judged.sentence if judged.verdict.findings else findings[0].sentence
        judged = judged._replace(verdict=judged.verdict + Verdict(findings), sentence=sentence)
    if note.undecided and (note.is_excused or judged.verdict.word == "passed"):
        return judged._replace(
            verdict=Verdict(undecided=note.undecided), sentence=f"not decided: {note.undecided[0]}"
        )
    return judged
