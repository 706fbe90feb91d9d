"""Rewrite a module so that its dataclasses become plain classes.

mypyc leaves a dataclass's `__init__` and `__eq__` interpreted, and `replace` looks up
every field by name. Generated as source, all three compile to C. The classes are no
longer frozen; mypy and the interpreted runs check that no value is mutated.
"""

import ast
from dataclasses import dataclass

_IMPORTS = "import typing as _t\nfrom clusterd._records import KEEP, mimic_dataclass"


@dataclass(frozen=True, slots=True, kw_only=True)
class _Field:
    """A dataclass field; the strings are source text, empty if absent."""

    name: str
    kind: str
    default: str
    factory: str
    is_init: bool
    is_compared: bool
    source: str


def rewrite(source: str) -> str:
    """Return a module that behaves like `source`; it needs `clusterd._records`.

    A dataclass may inherit fields from those of its own module only.
    """
    module = ast.parse(source)
    known: dict[str, list[_Field]] = {}
    body: list[ast.stmt] = []
    for each in module.body:
        body.append(each)
        if isinstance(each, ast.ClassDef) and (call := _decorator(each)):
            body.extend(_expand_dataclass(each, call, known))
    futures = [each for each in body if _imports(each, "__future__", "annotations")]
    others = [each for each in body if each not in futures]
    module.body = [*futures, *ast.parse(_IMPORTS).body, *others]
    if any(_imports(each, "dataclasses", "replace") for each in body):
        _call_methods(module)
    _hide_stars(module)
    return ast.unparse(_Numbers().visit(module)) + "\n"


class _Numbers(ast.NodeTransformer):
    """Folds `float("inf")` into a constant, so that it is not parsed on each call."""

    def visit_Call(self, node: ast.Call) -> ast.AST:
        match _call_of("float", node):
            case ast.Call(args=[ast.Constant(value=str(text))]):
                return ast.Constant(float(text))
            case _:
                return self.generic_visit(node)


def _imports(statement: ast.stmt, module: str, name: str) -> bool:
    return (
        isinstance(statement, ast.ImportFrom)
        and statement.module == module
        and any(each.name == name for each in statement.names)
    )


def _call_of(name: str, node: ast.AST | None) -> ast.Call | None:
    match node:
        case ast.Call(func=ast.Name(id=called)) if called == name:
            return node
    return None


def _decorator(kind: ast.ClassDef) -> ast.Call | None:
    return _call_of("dataclass", next(iter(kind.decorator_list), None))


def _keywords(call: ast.Call) -> dict[str | None, str]:
    return {each.arg: ast.unparse(each.value) for each in call.keywords}


def _call_methods(module: ast.Module) -> None:
    """Turn `replace(value, ...)` into `value._replaced(...)`."""
    for node in list(ast.walk(module)):
        if call := _call_of("replace", node):
            call.func = ast.Attribute(call.args.pop(0), "_replaced")


def _hide_stars(module: ast.Module) -> None:
    """Keep mypyc from unrolling `in (*some, other)`, which it cannot."""

    def hidden(node: ast.expr) -> ast.expr:
        parts = node.elts if isinstance(node, ast.Tuple | ast.List | ast.Set) else []
        if any(isinstance(each, ast.Starred) for each in parts):
            return ast.Call(ast.Name("tuple"), [node], [])
        return node

    for node in list(ast.walk(module)):
        match node:
            case ast.For() | ast.comprehension():
                node.iter = hidden(node.iter)
            case ast.Compare(ops=[ast.In() | ast.NotIn()], comparators=[within]):
                node.comparators = [hidden(within)]
            case _:
                pass


def _field(line: ast.AnnAssign) -> _Field:
    if call := _call_of("field", line.value):
        options = _keywords(call)
    else:
        options = {"default": ast.unparse(line.value)} if line.value else {}
    return _Field(
        name=ast.unparse(line.target),
        kind=ast.unparse(line.annotation),
        default=options.get("default", ""),
        factory=options.get("default_factory", ""),
        is_init=options.get("init") != "False",
        is_compared=options.get("compare") != "False",
        source=ast.unparse(line),
    )


def _expand_dataclass(
    kind: ast.ClassDef, decorator: ast.Call, known: dict[str, list[_Field]]
) -> list[ast.stmt]:
    """Generate a dataclass's methods; return the statements that must follow it."""
    options = _keywords(decorator)
    fields = [each for base in kind.bases for each in known.get(ast.unparse(base), ())]
    fields += [_field(each) for each in kind.body if isinstance(each, ast.AnnAssign)]
    known[kind.name] = fields
    init_fields = [each for each in fields if each.is_init]
    compared = [each.name for each in fields if each.is_compared]
    methods = [each for each in kind.body if isinstance(each, ast.FunctionDef)]
    by_name = options.get("kw_only") == "True"
    lines = _constructor(fields, by_name=by_name)
    cached = [each for each in methods if _is_cached(each)]
    lines += [f"    self._kept_{each.name}: _t.Any = KEEP" for each in cached]
    if any(each.name == "__post_init__" for each in methods):
        lines.append("    self.__post_init__()")
    lines += _replacer(kind, init_fields)
    for method in cached:
        lines += _cache(method)
    if init_fields and not by_name:
        lines.append(f"__match_args__: _t.Final = {tuple(e.name for e in init_fields)}")
    if options.get("eq") != "False":
        lines += _comparisons(kind.name, compared, options)
    kind.decorator_list = []
    rest = [e for e in kind.body if not isinstance(e, ast.AnnAssign | ast.Expr)]
    kind.body = [*ast.parse("\n".join(lines)).body, *rest]
    model = "\n    ".join(["class Model:", "pass", *(each.source for each in fields)])
    return ast.parse(f"mimic_dataclass({kind.name}, {model!r})").body


def _constructor(fields: list[_Field], *, by_name: bool) -> list[str]:
    arguments, lines = [], ["    pass"]
    for each in fields:
        name, made = each.name, each.factory and f"({each.factory})()"
        if not each.is_init:
            value = made or each.default
        elif made:
            arguments.append(f"{name}: _t.Optional[{each.kind}] = None")
            value = f"{made} if {name} is None else {name}"
        else:
            arguments.append(f"{name}: {each.kind}{_assigned(each.default)}")
            value = name
        lines.append(f"    self.{name}: {each.kind}{_assigned(value)}")
    head = ["self", *(["*"] if by_name and arguments else []), *arguments]
    return [f"def __init__({', '.join(head)}) -> None:", *lines]


def _assigned(value: str) -> str:
    return value and f" = {value}"


def _replacer(kind: ast.ClassDef, init_fields: list[_Field]) -> list[str]:
    arguments = "".join(f", {each.name}: _t.Any = KEEP" for each in init_fields)
    values = ", ".join(
        f"{e.name}=self.{e.name} if {e.name} is KEEP else {e.name}" for e in init_fields
    )
    return [
        f"def _replaced(self{arguments}) -> '{kind.name}':",
        f"    return {kind.name}({values})",
    ]


def _is_cached(method: ast.FunctionDef) -> bool:
    return "cached_property" in map(ast.unparse, method.decorator_list)


def _cache(method: ast.FunctionDef) -> list[str]:
    """Replace `cached_property`, because a compiled class has no `__dict__`."""
    name, kept = method.name, f"self._kept_{method.name}"
    method.name, method.decorator_list = f"_find_{name}", []
    return [
        "@property",
        f"def {name}(self) -> {ast.unparse(method.returns or ast.Constant(None))}:",
        f"    if {kept} is KEEP: {kept} = self.{method.name}()",
        f"    return {kept}",
    ]


def _comparisons(
    name: str, fields: list[str], options: dict[str | None, str]
) -> list[str]:
    same = "".join(f" and self.{each} == other.{each}" for each in fields)
    ours = "".join(f"self.{each}, " for each in fields)
    theirs = "".join(f"other.{each}, " for each in fields)
    lines = [
        "def __eq__(self, other: object) -> bool:",
        "    if self is other: return True",
        f"    return isinstance(other, {name}){same}",
    ]
    if options.get("frozen") == "True":
        lines.append(f"def __hash__(self) -> int: return hash(({ours}))")
    if options.get("order") == "True":
        for method, sign in (("lt", "<"), ("le", "<="), ("gt", ">"), ("ge", ">=")):
            lines.append(f"def __{method}__(self, other: '{name}') -> bool:")
            lines.append(f"    return ({ours}) {sign} ({theirs})")
    return lines
