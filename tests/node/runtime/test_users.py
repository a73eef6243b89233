"""Who a program runs as, whatever programs of the container have made of /etc/passwd."""

import pytest

from shoal.node.runtime.users import User, resolve_user


@pytest.mark.parametrize(
    ("text", "passwd", "user"),
    [
        ("", "", User(0, 0, home="/")),
        ("", "root:x:0:0:root:/home:/bin/sh\n", User(0, 0, home="/home")),
        ("ann", "ann:x:5\n", User(5, 0, home="/")),
        ("ann", "ann:x:5:all::/ann:/bin/sh\n", User(5, 0, home="/ann")),
        ("5:7", "", User(5, 7, home="/")),
    ],
)
def test_a_user_is_found_in_a_file_that_is_empty_or_broken(text: str, passwd: str, user: User) -> None:
    assert resolve_user(text, passwd, "") == user
