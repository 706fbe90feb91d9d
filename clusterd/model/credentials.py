"""Find the words of a command line, a URL or a message that may be credentials.

No list of options is complete, so in a command every argument counts unless it looks
like an ordinary word, number, address or path. An ordinary word counts only where its
position announces a password.
"""

import re
import shlex
from collections.abc import Iterator
from itertools import pairwise
from urllib.parse import unquote

REFERENCE = "secret:"
_NAME = re.compile(
    r"passw|passphrase|secret|token|credential|cookie|community|requirepass|masterauth"
    r"|(?:^|[_.-])(?:pass|pwd|pw|key|apikey|authkey)$",
    re.IGNORECASE,
)
_ANNOUNCING_WORD = re.compile(r"Bearer|Basic|BY|-[pPaw]|-.*auth")
_LOGIN_OPTION = re.compile(r"-[uU]|--.*user")
_NAMING_OPTION = re.compile(r"-[muU]|--(?:user|username|group|module|host|dbname)")
_PLAIN_NAME = re.compile(r"[a-z][a-z_.-]{0,23}\d{0,3}")
_ORDINARY = re.compile(
    r".{0,5}|[\d.:/,-]+[a-zA-Z]{0,2}|[\da-f.:/]*:[\da-f.:/]*|\$[{(]?\w+[)}]?"
    r"|(?:(?:[A-Z]{2,7}|[A-Z]?[a-z]{0,13}|[a-z]{0,4}\d{1,3})(?:[-_./,@]|$))++"
)
_RANDOM = re.compile(r"(?=.*[a-z\d])(?=.+[A-Z]).{8,}|(?=.*\d)[a-z\d]{20,}")
_URL = re.compile(r"\w://(?:([^\s/]*)@)?[^\s/?#]*([^\s?#'\"]*)([^\s'\"]*)")
_LABEL = re.compile(r"([\w.-]+)[=:](?!//)(.*)", re.DOTALL)
_VALUE = r"""(?:"([^"]*)"|'([^']*)'|([^\s"'`]+))"""
_LABELLED = re.compile(
    rf"(?<![\w.-])(?=([\w.-]+)(?:=| = |(?<=Bearer) ){_VALUE})"
    rf"|(?<!\S)--([\w.-]+) +(?!-){_VALUE}"
)


def is_secret_name(name: str) -> bool:
    """Return whether a parameter or key name suggests a secret."""
    return _NAME.search(name) is not None


def looks_random(word: str) -> bool:
    """Tell whether a single word looks like a generated password or token."""
    return _RANDOM.fullmatch(word) is not None


def is_ordinary_path(word: str) -> bool:
    """Tell whether a word is an absolute path that has no token as a component."""
    is_path = re.fullmatch(r"/[\w./:@-]*", word) is not None
    return is_path and not any(map(looks_random, re.split("[/.]", word)))


def labelled_credentials(text: str) -> Iterator[str]:
    """Yield the values that any text marks as secret.

    The forms are `password=X`, `--password X`, `Bearer X` and `://USER:X@`.
    """
    for login, _, _ in _URL.findall(text):
        password = login.partition(":")[2]
        yield from filter(None, (password, unquote(password)))
    for groups in _LABELLED.findall(text):
        name, value = groups[0] or groups[4], "".join((*groups[1:4], *groups[5:]))
        if value and (name == "Bearer" or is_secret_name(name)):
            yield from {value, re.split("[,;&]", value)[0] or value}


def url_credentials(text: str) -> Iterator[str]:
    """Yield the parts of the URLs in a text that may be tokens."""
    for login, path, query in _URL.findall(text):
        values = [each.rpartition("=")[2] for each in re.split("[?#&]", query)]
        for part in (*login.split(":"), *path.split("/"), *values):
            if not _ORDINARY.fullmatch(part):
                yield from {part, unquote(part)}


def argument_credentials(text: str) -> Iterator[str]:
    """Yield the words of a command's arguments, or of a like text, that may be secret.

    Quoted arguments are searched too, as for `sh -c`.
    """
    for before, word in pairwise(["", *split_words(text)]):
        if _is_name(f"{before}={word}") or _is_name(word):
            continue
        is_option = word.startswith("-")
        if not is_option and _announces_secret(before) and not _is_location(word):
            yield word
        if _LOGIN_OPTION.fullmatch(before) or word.startswith(("-u", "--user=")):
            yield word.partition(":")[2]
        if word != text and len(word.split()) > 1:
            yield from argument_credentials(word)
        else:
            yield from _word_credentials(word)


def split_words(text: str) -> list[str]:
    """Split a text as a shell would, or at blanks if its quotes do not match."""
    try:
        return shlex.split(text)
    except ValueError:
        return [each.strip("'\"") for each in text.split()]


def _announces_secret(word: str) -> bool:
    """Tell whether the next word is a secret, as after `--token` or `X-Api-Key:`."""
    is_name = re.fullmatch(r"[\w-]+:?", word) and is_secret_name(word.rstrip(":"))
    return bool(is_name or _ANNOUNCING_WORD.fullmatch(word))


def _is_name(argument: str) -> bool:
    """Tell whether `OPTION=VALUE` names a user, a module or the like, as `-u pg16`."""
    option, _, value = argument.partition("=")
    return bool(_NAMING_OPTION.fullmatch(option) and _PLAIN_NAME.fullmatch(value))


def _is_location(word: str) -> bool:
    """Tell whether a word is a port or a path, which `-p` and `-w` also take."""
    return bool(re.fullmatch(r"\d{1,5}", word)) or is_ordinary_path(word)


def _word_credentials(word: str) -> Iterator[str]:
    """Yield the value of `-pVALUE` or `NAME=VALUE`, and all that is not ordinary."""
    if re.match(r"-p[^=]{6}", word) and not is_secret_name(word.partition("=")[0]):
        yield word[2:]
    parts, rest = [], re.sub(r"^-\w(?![\w-]*=)", "", word)
    while label := _LABEL.fullmatch(rest):
        name, rest = label.groups()
        parts.append(name)
        if is_secret_name(name) and not is_ordinary_path(rest):
            yield rest
    for part in (*parts, rest):
        bare = part.lstrip("-<>([").rstrip(";,:.)]")
        is_url = "://" in bare  # See `url_credentials`.
        if not (is_url or _ORDINARY.fullmatch(bare) or is_ordinary_path(bare)):
            yield from {part, bare}
