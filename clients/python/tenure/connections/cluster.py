"""Binds a session to the first cluster that it connects to. Pure.

If the endpoints belonged to two clusters, both could grant the same lease.

The session does move to a cluster that lists the session's cluster among its `predecessors`.
`tenure recover` creates such a cluster, which keeps the old grants. `tenure restore` ends all
grants and lists no predecessors, so the program needs a new session afterwards.
"""

from typing import Any


class ForeignCluster(Exception):
    """An endpoint that does not belong to the session's cluster."""

    def __init__(self, message: str, cluster: str | None = None) -> None:
        super().__init__(message)
        #: The id of the endpoint's cluster, if it has named one.
        self.cluster = cluster


class Belonging:
    """The cluster of one session: None until it is connected."""

    def __init__(self) -> None:
        self.cluster: str | None = None

    def admit(self, welcome: dict[str, Any]) -> bool:
        """Checks a member's reply to `hello`. Returns whether the session has moved to a
        recovered cluster. Raises ForeignCluster if the member belongs to an unrelated one.
        """
        theirs, ours = welcome["cluster"], self.cluster
        if not isinstance(theirs, str):
            raise ForeignCluster("it does not name its cluster")
        if ours not in (None, theirs, *welcome.get("predecessors", ())):
            raise ForeignCluster(
                f"it belongs to cluster {theirs}, and this session to cluster {ours}: it is not used; "
                "give endpoints of one cluster, or open a new session for the other",
                theirs,
            )
        self.cluster = theirs
        return ours not in (None, theirs)
