"""What kube-proxy does for a Service, with the same means: nftables. It needs `namespaces`."""

import contextlib
from collections.abc import Iterator, Sequence

from .environment import run
from .process import reserve_address


class KubeProxy:
    """One address, which sends each new connection to a random target. It checks no health."""

    def __init__(self, stack: contextlib.ExitStack) -> None:
        self.address = reserve_address(stack)
        self._table = f"ip service{self.address.rpartition(':')[2]}"
        chains = (
            "chain services { type nat hook output priority -100; }",
            # After a drop at the output, conntrack would choose again for a retransmitted SYN.
            "chain requests { type filter hook input priority 0; }",
            "chain replies { type filter hook output priority 0; }",
        )
        run("nft", f"table {self._table} {{ {'; '.join(chains)}; }}")
        stack.callback(run, "nft", f"delete table {self._table}")

    def route(self, targets: Sequence[str]) -> None:
        """Chooses among these IP:PORT from now on. The open connections stay."""
        choices = ", ".join(f"{n} : {_pair(target)}" for n, target in enumerate(targets))
        match = f"ip daddr . tcp dport {{ {_pair(self.address)} }}"
        choice = f"numgen random mod {len(targets)} map {{ {choices} }}"
        chain = f"{self._table} services"
        run("nft", f"flush chain {chain}; add rule {chain} {match} dnat ip to {choice}")

    @contextlib.contextmanager
    def black_out(self, target: str) -> Iterator[None]:
        """Drops all packets to and from IP:PORT, as if its machine were dead."""
        matches = {"requests": "ip daddr . tcp dport", "replies": "ip saddr . tcp sport"}
        for chain, fields in matches.items():
            run("nft", f"add rule {self._table} {chain} {fields} {{ {_pair(target)} }} drop")
        yield
        for chain in matches:
            run("nft", f"flush chain {self._table} {chain}")


def _pair(address: str) -> str:
    return address.replace(":", " . ")
