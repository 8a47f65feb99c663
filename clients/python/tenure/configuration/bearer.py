"""The form of bearer tokens: those that a cluster issues, and JWTs. No error quotes a token."""

import base64
import json
import re

#: The prefix and the length of a token that a cluster has issued.
_TOKEN_START = "tenure-token-"
_TOKEN_LENGTH = 103
_JWT_START = "eyJ"
_JWT = re.compile(rf"{_JWT_START}[\w-]*\.[\w-]+\.([\w-]+)", re.ASCII)
#: The shortest signature of a JWT: 64 bytes in base64url.
_SIGNATURE_LENGTH_MIN = 86
#: One word of visible ASCII. Unlike Unicode, Python counts U+001C to U+001F as white space.
_WORD = re.compile(r"[^\S\x1c-\x1f]*([!-~]+)[^\S\x1c-\x1f]*")


def checked_token(text: str, where: str) -> str:
    """The token in `text`, without white space around it. Raises ValueError if it is malformed."""
    word = _WORD.fullmatch(text)
    if word is None:
        raise ValueError(
            f"{where} must hold only a token or a JWT, which is one word of visible ASCII; "
            "`tenure token create` makes one"
        )
    return word[1]


def has_token(text: str) -> bool:
    """Whether the text contains a token or a JWT."""
    return _TOKEN_START in text or _JWT_START in text


def is_cut_off(token: str, previous: str) -> bool:
    """Whether a well-formed token is too short to replace `previous`."""
    if token.startswith(_JWT_START):
        jwt = _JWT.fullmatch(token)
        return jwt is None or len(jwt[1]) < _SIGNATURE_LENGTH_MIN
    return len(token) < min(len(previous), _TOKEN_LENGTH)


def jwt_expiry(token: str) -> float | None:
    """The `exp` of a JWT in Unix seconds, if `token` has one. The signature is not checked."""
    try:
        payload = base64.urlsafe_b64decode(token.split(".")[1] + "==")
        return float(json.loads(payload)["exp"])
    except LookupError, ValueError, TypeError, OverflowError:
        return None
