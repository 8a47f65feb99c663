"""A session's certificates and token, which follow the changes of their files."""

from dataclasses import dataclass
from ssl import SSLContext

from ..runtime.refresh import Refreshed
from . import tls


@dataclass(frozen=True, repr=False)
class Credentials:
    """What one connection presents."""

    context: SSLContext | None
    token: str | None


class CredentialSource:
    """Reads the files on threads, so that a hung file blocks neither the loop nor a reconnect."""

    def __init__(self, context: SSLContext | None, token: str | None) -> None:
        self._first = Credentials(context, token)
        self._contexts = tls.refresher(context)
        #: None unless the token comes from a file.
        self.tokens: Refreshed[str] | None = None
        if isinstance(token, tls.FileToken):
            self.tokens = Refreshed("tenure-token", lambda _: token.read_again(), token)

    async def read(self, timeout: float) -> Credentials:
        """The current content of the files. After `timeout` seconds, the last good one."""
        context, token = self._first.context, self._first.token
        if self._contexts is not None and self.tokens is not None:
            timeout /= 2
        if self._contexts is not None:
            context = await self._contexts.get(timeout)
        if self.tokens is not None:
            token = await self.tokens.get(timeout)
        return Credentials(context, token)
