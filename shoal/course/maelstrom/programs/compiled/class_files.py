"""Reads which members a Java class file uses, and redirects calls to another class (JVMS, chapter 4)."""

import struct
from collections.abc import Iterator
from typing import NamedTuple

UTF8, LONG, DOUBLE, CLASS, FIELD, METHOD, INTERFACE_METHOD, NAME_AND_TYPE, HANDLE = (
    1,
    5,
    6,
    7,
    9,
    10,
    11,
    12,
    15,
)
SIZES = {
    3: 4,
    4: 4,
    5: 8,
    6: 8,
    7: 2,
    8: 2,
    9: 4,
    10: 4,
    11: 4,
    12: 4,
    15: 3,
    16: 2,
    17: 4,
    18: 4,
    19: 2,
    20: 2,
}
"""The size of each kind of constant, after its tag."""
NEW, DUP, INVOKE_SPECIAL, INVOKE_STATIC, NOP = b"\xbb", b"\x59", b"\xb7", b"\xb8", b"\x00"
CONSTANTS_MAX = 0xFFFF


class Member(NamedTuple):
    """A field or method, such as ("java/lang/System", "nanoTime", "()J")."""

    owner: str
    name: str
    descriptor: str


class ClassFile:
    """A parsed Java class file, whose method calls can be redirected to another class."""

    def __init__(self, content: bytes) -> None:
        self._head = content[:8]
        self._constants = [b""]
        """The constant pool's entries, with their tags.

        Index 0 is unused, as is that after a long or double.
        """
        count, at = int.from_bytes(content[8:10]), 10
        while len(self._constants) < count:
            tag = content[at]
            size = 3 + int.from_bytes(content[at + 1 : at + 3]) if tag == UTF8 else 1 + SIZES[tag]
            self._constants.append(content[at : at + size])
            if tag in (LONG, DOUBLE):
                self._constants.append(b"")
            at += size
        self._rest = content[at:]
        self.parent = self._class_name_at(int.from_bytes(self._rest[4:6]))
        """The name of its superclass."""

    def referenced_fields_and_methods(self) -> Iterator[tuple[int, Member]]:
        """Yield (constant pool index, member) for each field and method that the class refers to."""
        for index, constant in enumerate(list(self._constants)):
            if constant and constant[0] in (FIELD, METHOD, INTERFACE_METHOD):
                owner, both = struct.unpack(">xHH", constant)
                name, descriptor = struct.unpack(">xHH", self._constants[both])
                yield (
                    index,
                    Member(self._class_name_at(owner), self._text_at(name), self._text_at(descriptor)),
                )

    def redirect_static_calls(self, index: int, target: Member) -> None:
        """Redirect all calls of the static method at the constant pool ``index`` to ``target``.

        Both methods must have the same descriptor. Raises OverflowError if the constant pool is full.
        """
        self._constants[index] = self._make_method_constant(target)

    def redirect_constructor_calls(self, index: int, factory: Member) -> bool:
        """Replace each `new X()` with a call of the static method ``factory``.

        ``index`` is the constructor's index in the constant pool. Return False if the class also uses the
        constructor in a way that cannot be replaced: as `X::new`, or by extending X.
        """
        reference = index.to_bytes(2)
        call = NEW + self._constants[index][1:3] + DUP + INVOKE_SPECIAL + reference
        self._rest = self._rest.replace(
            call, INVOKE_STATIC + self._add_constant(self._make_method_constant(factory)) + NOP * 4
        )
        is_handle = any(
            constant[:1] == bytes([HANDLE]) and constant[2:] == reference for constant in self._constants
        )
        return not is_handle and self.parent != self._class_name_at(int.from_bytes(call[1:3]))

    def to_bytes(self) -> bytes:
        """Return the bytes of the file."""
        return b"".join((self._head, len(self._constants).to_bytes(2), *self._constants, self._rest))

    def _text_at(self, index: int) -> str:
        return self._constants[index][3:].decode(errors="replace")

    def _class_name_at(self, index: int) -> str:
        return self._text_at(int.from_bytes(self._constants[index][1:]))

    def _add_constant(self, constant: bytes) -> bytes:
        if len(self._constants) >= CONSTANTS_MAX:
            raise OverflowError
        self._constants.append(constant)
        return (len(self._constants) - 1).to_bytes(2)

    def _make_method_constant(self, member: Member) -> bytes:
        owner, name, descriptor = (
            self._add_constant(struct.pack(">BH", UTF8, len(text)) + text.encode()) for text in member
        )
        both = self._add_constant(bytes([NAME_AND_TYPE]) + name + descriptor)
        return bytes([METHOD]) + self._add_constant(bytes([CLASS]) + owner) + both
