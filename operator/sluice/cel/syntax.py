"""The syntax tree of a CEL expression, for checks that are made before any record is read."""

from collections.abc import Iterator
from typing import Any, Literal, NamedTuple

SyntaxKind = Literal["constant", "variable", "lookup", "call", "operator", "macro", "list", "map"]


class Syntax(NamedTuple):
    """A node of the syntax tree. Its text is ``expression[begin:end]``, which excludes any parentheses around it.

    ========  ============================  ===========================================  ===================
    kind      name                          parts                                        value
    ========  ============================  ===========================================  ===================
    constant                                                                             the constant
    variable  its name
    lookup    ``.`` or ``[``                the map or list, and the key                 whether it has a ?
    call      the function, ``!`` or ``-``  the arguments; a receiver is the first
    operator  its sign, or ``?:``           the operands
    macro     such as ``exists``            the list or map, and one or two expressions  its variable's name
    list                                    the items                                    whether one has a ?
    map                                     each key, and then its value                 whether one has a ?
    ========  ============================  ===========================================  ===================
    """

    kind: SyntaxKind
    name: str
    parts: tuple[Syntax, ...]
    begin: int
    end: int
    value: Any = None

    def walk(self) -> Iterator[Syntax]:
        """Yield this node and all nodes below it."""
        todo = [self]
        while todo:
            yield (part := todo.pop())
            todo += reversed(part.parts)
