"""Defines the mark of a frame on the detour: its lane in the upper half, and its receiver in the lower."""

LANES_MAX = 1024
"""Limit for the whole cluster. Ways that need further lanes take the switchboard."""
LANE_SHIFT = 16
RECEIVER_MASK = (1 << LANE_SHIFT) - 1
LOST = 1 << 31
"""A lost frame returns with this bit, so that the fast path can count it by its addresses."""
