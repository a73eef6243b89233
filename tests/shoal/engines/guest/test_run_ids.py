"""A run's id is a hash of the guest's last message, and must be the same in every process."""

import msgspec

from shoal.engines.guest.messages import Played


def test_the_hashed_message_has_no_set_whose_order_could_vary():
    has_set = "SetType" in repr(msgspec.inspect.type_info(Played))
    assert not has_set
