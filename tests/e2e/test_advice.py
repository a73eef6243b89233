"""A cluster gives advice once, and repeats the warnings about what a command has not done."""

import subprocess
from types import SimpleNamespace

import pytest

from shoal.cli.output import warn_of_slow_path
from shoal.system.advice.seen import ADVICE_MAX, claim_advice, remember_advice_in
from tests.support.warm_command import warm_shoal


def test_the_slow_path_is_named_once(tmp_path, capsys):
    remember_advice_in(tmp_path)
    for _ in range(3):
        warn_of_slow_path(SimpleNamespace(is_simulated=False, directory=tmp_path))
    assert capsys.readouterr().err.count("large transfers") == 1


def test_an_experiment_repeats_its_advice(tmp_path):
    assert [claim_advice(tmp_path, "advice") for _ in range(2)] == [True, True]


def test_a_full_memory_repeats_only_new_advice(tmp_path):
    remember_advice_in(tmp_path)
    assert all(claim_advice(tmp_path, str(number)) for number in range(ADVICE_MAX))
    assert [claim_advice(tmp_path, advice) for advice in ("0", "new", "new")] == [False, True, True]


@pytest.mark.long
@pytest.mark.usefixtures("lab_home")
def test_hosts_share_the_memory_and_repeat_what_was_discarded(docker_cli):
    script = f"""
        shoal() {{ {warm_shoal()} "$@" --name advice; }}
        trap 'shoal down' EXIT
        shoal up -d --simulated --hosts 2
        for host in node-1 node-2; do
            variables=$(shoal env $host); eval "$variables"
            {docker_cli} create --network host -p 80:80 alpine
        done
        {docker_cli} -H "${{DOCKER_HOST/node-2/node-1}}" service create -d alpine"""
    done = subprocess.run(["bash", "-ec", script], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    assert done.stderr.count("Shoal's own small image") == 1
    assert done.stderr.count("Published ports are discarded") == 2
