"""The database of the job `counter`."""

import contextlib

from rig import ROOT, Postgres, run_tenure

#: Records every change of the counter, and the highest token at that time.
AUDIT = """
CREATE TABLE writes (token bigint);
CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
  INSERT INTO writes VALUES ((SELECT token FROM tenure.fences));
  RETURN new;
END $$;
CREATE TRIGGER audit AFTER UPDATE ON counter FOR EACH ROW EXECUTE FUNCTION audit();
"""


class Counter(Postgres):
    """A database with the fence, examples/counter.sql and the audit trigger."""

    def __init__(self, stack: contextlib.ExitStack) -> None:
        super().__init__(stack)
        fence = run_tenure("sql", "--fence-only")
        self.query(fence + (ROOT / "examples/counter.sql").read_text() + AUDIT)

    def lost_updates(self) -> int:
        """The number of increments that were committed, but are missing from the counter."""
        return int(self.query("SELECT (SELECT count(*) FROM writes) - value FROM counter"))

    def has_rejected(self, token: int | None) -> bool:
        return f"ERROR:  token {token} of" in self.log.read_text()
