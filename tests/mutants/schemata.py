"""Rewrites raft-core/src of a clone so that one build holds all mutants. Line numbers stay as they were.

A forced condition, a dropped operand and the right side of a deleted assignment are still evaluated.
"""

import collections
import re
import subprocess
import sys
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import tree_sitter_rust
from tree_sitter import Language, Node, Parser

HERE = Path(__file__).parent
# Where `switch.rs` goes.
M = "crate::mutant::"
# Text, hashes, assertions, validation of input, and hooks for the simulator.
SKIPPED_FILES = {"lib.rs", "mutant.rs", "validation.rs", "invariants.rs", "fingerprint.rs"}
SKIPPED_FUNCTIONS = re.compile(
    r"validate.*|fmt|hash|eq|(de)?serialize|check_fit|count_held|skip_write_numbers|lease_vouchers|has_config"
)
SKIPPED_NODES = {"mod_item", "const_item", "macro_invocation", "macro_definition", "attribute_item"}
REFUSAL = re.compile(r"\{\s*(return )?Err\((Config|Membership|Fatal|Input|Persist)Error")
# An operand that has an effect, or may panic if the one before it is dropped.
IMPURE = re.compile(r"effects|\[|replace|take|pop|insert| - ")
BOUNDS = {"<": "<=", "<=": "<", ">": ">=", ">=": ">"}


@dataclass
class Mutant:
    number: int
    line: int
    name: str


def text(node: Node) -> str:
    return (node.text or b"").decode()


def short(node: Node) -> str:
    return " ".join(re.sub(r"//.*", "", text(node)).split())


def field(node: Node, name: str) -> Node:
    child = node.child_by_field_name(name)
    assert child, f"`{short(node)}` has no {name}"
    return child


def parent(node: Node) -> Node:
    assert node.parent, "only a whole file has no parent"
    return node.parent


def is_condition(node: Node) -> bool:
    return parent(node).child_by_field_name("condition") == node


def operator(node: Node) -> str:
    return text(field(node, "operator")) if node.type == "binary_expression" else ""


def operands(node: Node, op: str) -> list[Node]:
    return [*operands(field(node, "left"), op), field(node, "right")] if operator(node) == op else [node]


def splice(node: Node, parts: list[Node], render: Callable[[Node], str]) -> str:
    """The text of `node`, with each of `parts` replaced."""
    source, out, at = node.text or b"", "", 0
    for part in parts:
        out += source[at : part.start_byte - node.start_byte].decode() + render(part)
        at = part.end_byte - node.start_byte
    return out + source[at:].decode()


class Rewriter:
    def __init__(self) -> None:
        self.mutants: list[Mutant] = []
        self.names: collections.Counter[str] = collections.Counter()
        self.file = self.function = ""

    def add(self, node: Node, change: str) -> int:
        name = f"{self.file} {self.function}: {change}"
        self.names[name] += 1
        name += f" #{self.names[name]}" if self.names[name] > 1 else ""
        self.mutants.append(Mutant(len(self.mutants), node.start_point[0] + 1, name))
        return len(self.mutants) - 1

    def visit(self, node: Node) -> str:
        if (
            node.type in SKIPPED_NODES
            or node.type == "if_expression"
            and REFUSAL.match(text(field(node, "consequence")))
        ):
            return text(node)
        if node.type == "function_item":
            self.function = text(field(node, "name"))
            if SKIPPED_FUNCTIONS.fullmatch(self.function) or re.match(r"[^{]*const fn", text(node)):
                return text(node)
        code = self.statement(node) or self.condition(node, self.expression(node))
        return code + "\n" * (text(node).count("\n") - code.count("\n"))

    def statement(self, node: Node) -> str | None:
        """Deletes a call or an assignment."""
        if node.type not in ("call_expression", "assignment_expression", "compound_assignment_expr"):
            return None
        is_arm = parent(node).type == "match_arm" and (node.type != "call_expression" or "effects" in text(node))
        if not (parent(node).type == "expression_statement" or is_arm) or "check_invariants" in text(node):
            return None
        number = self.add(node, f"delete `{short(node)}`")
        if (
            node.type == "assignment_expression"
            and field(node, "left").type != "tuple_expression"
            and text(field(node, "left")) != "_"
        ):
            left, right = text(field(node, "left")), self.visit(field(node, "right"))
            is_hit = f"{M}armed({number}) && {M}hit({number}, (&{M}Pair(&{left}, &new_)).differs())"
            return f"{{ use {M}{{Assumed, Compared}}; let new_ = {right}; if !({is_hit}) {{ {left} = new_; }} }}"
        return f"if !{M}hit({number}, true) {{ {self.expression(node)}; }}"

    def condition(self, node: Node, code: str) -> str:
        """Forces a condition to be true or false."""
        if node.parent is None:
            return code
        if node.type in ("let_condition", "let_chain"):
            if is_condition(node):
                code += f" && !{M}hit({self.add(node, f'`{short(node)}` is false')}, true)"
            return code
        if node.parent.type == "let_chain" and node.is_named and "comment" not in node.type:
            return f"{M}force({self.add(node, f'drop `{short(node)}` from &&')}, true, {code})"
        outer = node
        while parent(outer).type in ("parenthesized_expression", "unary_expression"):
            outer = parent(outer)
        is_covered = operator(parent(outer)) in ("&&", "||") or parent(outer).type == "let_chain" or is_condition(outer)
        if is_condition(node) or operator(node) in (*BOUNDS, "==", "!=", "&&", "||") and not is_covered:
            for value in ["false"] if node.parent.type == "while_expression" else ["true", "false"]:
                code = f"{M}force({self.add(node, f'`{short(node)}` is {value}')}, {value}, {code})"
        return code

    def expression(self, node: Node) -> str:
        """Drops an operand, moves a bound, or is off by one."""
        op = operator(node)
        if op in ("&&", "||"):
            return self.chain(node, op)
        if op in BOUNDS:
            number = self.add(node, f"`{short(node)}` with {BOUNDS[op]}")
            left, right = self.visit(field(node, "left")), self.visit(field(node, "right"))
            is_hit = f"{M}armed({number}) && {M}hit({number}, *a_ == *b_)"
            return f"(match (&({left}), &({right})) {{ (a_, b_) => (*a_ {op} *b_) ^ ({is_hit}) }})"
        if node.type == "integer_literal" and text(node) == "1":
            whole = parent(parent(node)) if parent(node).type == "arguments" else parent(node)
            is_step = whole.type == "call_expression" and re.search(r"_(add|sub)\(1\)$", text(whole))
            if operator(whole) in ("+", "-") or is_step:
                return f"(if {M}hit({self.add(node, f'`{short(whole)}` with 0 for 1')}, true) {{ 0 }} else {{ 1 }})"
        is_method = node.type == "call_expression" and field(node, "function").type == "field_expression"
        return is_method and self.method(node) or splice(node, node.children, self.visit)

    def method(self, node: Node) -> str | None:
        """Exchanges `min` and `max`, or leaves out `next` or `previous`."""
        receiver, method = field(field(node, "function"), "value"), text(field(field(node, "function"), "field"))
        arguments = field(node, "arguments").named_children
        if method in ("min", "max") and len(arguments) == 1:
            number = self.add(node, f"`{short(node)}` with {'max' if method == 'min' else 'min'} for the last {method}")
            return (
                f"{M}pick({number}, {str(method == 'min').lower()}, {self.visit(receiver)}, {self.visit(arguments[0])})"
            )
        if method in ("next", "previous") and not arguments and not re.search(r"(iter|voters)\(\)", text(receiver)):
            number = self.add(node, f"`{short(node)}` without {method}()")
            value = f"if {M}hit({number}, true) {{ a_.clone() }} else {{ a_.{method}() }}"
            return f"(match {self.visit(receiver)} {{ a_ => {value} }})"
        return None

    def chain(self, node: Node, op: str) -> str:
        parts = operands(node, op)
        is_pure = not any(IMPURE.search(text(part)) for part in parts[1:])
        sign = "" if op == "&&" else "!"

        def render(part: Node) -> str:
            number = self.add(part, f"drop `{short(part)}` from {op}")
            if is_pure:
                return f"{sign}chain_.step({number}, {sign}({self.visit(part)}))"
            return f"{M}force({number}, {str(op == '&&').lower()}, {self.visit(part)})"

        code = splice(node, parts, render)
        return f"({{ let mut chain_ = {M}Chain(None); {code} {op} {sign}chain_.end() }})" if is_pure else code


def rewrite(clone: Path) -> list[Mutant]:
    """Files that are already rewritten keep their times, so cargo does not build them again."""

    def original(path: Path) -> str:
        return subprocess.check_output(["git", "show", f"HEAD:{path.relative_to(clone)}"], cwd=clone, text=True)

    def write(path: Path, code: str) -> None:
        if not path.exists() or path.read_text() != code:
            path.write_text(code)

    parser, rewriter, source = Parser(Language(tree_sitter_rust.language())), Rewriter(), clone / "raft-core/src"
    for path in sorted(source.rglob("*.rs")):
        if path.name not in SKIPPED_FILES:
            rewriter.file = str(path.relative_to(source))
            tree = parser.parse(original(path).encode())
            if tree.root_node.has_error:
                sys.exit(f"error: raft-core/src/{rewriter.file} cannot be parsed")
            write(path, rewriter.visit(tree.root_node))
    switch = (HERE / "switch.rs").read_text()
    write(source / "mutant.rs", switch.replace("COUNT: usize = 0;", f"COUNT: usize = {len(rewriter.mutants)};"))
    lib = original(source / "lib.rs").replace("#![no_std]", "#![no_std] #![allow(warnings)]")
    write(source / "lib.rs", lib + "pub mod mutant;\n")
    write(clone / "scenarios/src/main.rs", (HERE / "runner.rs").read_text())
    return rewriter.mutants
