"""Right answers that differ from a lab's solution keep all points."""

import pytest

from shoal.course.grading import GradingJob, grade
from shoal.course.loading.load import find, load
from shoal.course.teacher.verify import DeliberatelyWrongSolution, solution_files
from tests.support.choice import by_suite

CHANGES = {
    "1: a loop, and a disconnect": [
        (
            "--network none alpine sleep infinity",
            "alpine sh -c 'while true; do sleep 1; done'; docker network disconnect bridge <<alone>>",
        )
    ],
    "2: a fixed address, and terminals": [
        ("--name <<middle>>", "--name <<middle>> --ip 10.<<one>>.0.77"),
        ("alpine sleep infinity", "-it alpine"),
    ],
    "2: also in the default bridge": [
        (
            "<<middle>> --network <<front>> alpine sleep infinity",
            "<<middle>> alpine sleep infinity; docker network connect <<front>> <<middle>>",
        )
    ],
    "3: one address of the host, and the late server": [
        (
            "-p <<port>>:80 nginx",
            "-p 192.168.65.2:<<port>>:80 nginx:alpine; docker run -d --name <<late>> --network host nginx",
        )
    ],
    "4: a timeout, and a server with a fixed address": [
        ("wget -qO /page <<alias>>", "timeout 2 wget -qO /page http://<<alias>>/"),
        ("--name <<one>>", "--name <<one>> --restart always --ip 10.<<octet>>.0.20"),
    ],
    "5: a smaller MTU": [("mtu=<<mtu>>", "mtu=1000")],
    "6: two tasks at a time": [
        ("--replicas", "--update-parallelism 2 --update-order start-first --replicas")
    ],
    "7: half of the subnet for each host": [
        (".32/27", ".0/25"),
        (".64/27", ".128/25"),
        ("--name <<one>>", "--name <<one>> --ip 192.168.<<octet>>.9"),
    ],
    "19: all of 10.0.0.0/8, with exec --privileged": [
        ("add 10.<<site>>.0.0/16", "add 10.0.0.0/8"),
        (
            "docker run --rm --network container:<<server>> --cap-add NET_ADMIN alpine",
            "docker exec --privileged <<server>>",
        ),
    ],
    "19: a route for each subnet, and a spare default route": [
        (
            "ip route add 10.<<site>>.0.0/16 via 10.<<site>>.16.<<hop>> &&",
            "for n in 17 <<third>>; do route add -net 10.<<site>>.$n.0/24 gw "
            "10.<<site>>.16.<<hop>> metric 5; done; ip route add default via "
            "10.<<site>>.16.<<hop>> metric 100;",
        )
    ],
    "17: client and msg_id keep versions apart": [
        ("random.getrandbits(50)", "f\"{message['src']} {message['msg_id']}\"")
    ],
    "17: the value keeps versions apart": [("random.getrandbits(50)", 'str(message["value"])')],
}


@pytest.mark.parametrize(
    "name", by_suite(CHANGES, long=[name for name in CHANGES if not name.startswith("17")])
)
def test_another_right_answer_gets_all_points(name: str, docker_cli: str) -> None:
    folder = find(name.partition(":")[0])
    changes = DeliberatelyWrongSolution(replace=tuple(CHANGES[name]), loses=(), says="")
    found = grade(GradingJob(load(folder), "", (1,), solution_files(folder, 1, changes), trusts=True))
    assert [mark.student_feedback() for mark in found.marks if mark.state != "passed"] == []
