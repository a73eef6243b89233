"""The names and numbers of signals."""

from ..errors import InvalidParameter

SIGHUP, SIGINT, SIGQUIT, SIGKILL, SIGTERM = 1, 2, 3, 9, 15

NUMBERS: dict[str, int] = {
    "HUP": 1, "INT": 2, "QUIT": 3, "ILL": 4, "TRAP": 5, "ABRT": 6, "BUS": 7, "FPE": 8, "KILL": 9,
    "USR1": 10, "SEGV": 11, "USR2": 12, "PIPE": 13, "ALRM": 14, "TERM": 15, "STKFLT": 16, "CHLD": 17,
    "CONT": 18, "STOP": 19, "TSTP": 20, "TTIN": 21, "TTOU": 22, "URG": 23, "XCPU": 24, "XFSZ": 25,
    "VTALRM": 26, "PROF": 27, "WINCH": 28, "IO": 29, "PWR": 30, "SYS": 31,
}  # fmt: skip
"""Linux on x86 and ARM (signal(7))."""
REAL_TIME = range(34, 65)
"""The real-time signals, which have no predefined meaning; systemd as PID 1 stops on RTMIN+3."""
_MORE_NAMES = {
    "IOT": 6, "CLD": 17, "POLL": 29, "RTMIN": REAL_TIME[0], "RTMAX": REAL_TIME[-1],
    **{f"RTMIN+{number}": REAL_TIME[number] for number in range(1, 16)},
    **{f"RTMAX-{number}": REAL_TIME[-1 - number] for number in range(1, 15)},
}  # fmt: skip


def parse_signal(text: str) -> int:
    """Turn "SIGTERM", "term" or "15" into a number. Raises InvalidParameter."""
    name = text.strip().upper().removeprefix("SIG")
    number = NUMBERS.get(name) or _MORE_NAMES.get(name)
    if number is None and text.isascii() and text.isdecimal() and len(text) <= 9:
        number = int(text)
    if not number:
        raise InvalidParameter(f"invalid signal: {text}")
    if number > REAL_TIME[-1]:
        raise InvalidParameter(f"the linux daemon does not support signal {number}")
    return number
