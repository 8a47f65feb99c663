// Checks that the imports in src run one way. An import of a type counts too.
//
// The modules at the top are the entry points, which may import everything, and the public types,
// which everything may import.

const ENTRY_POINTS = "^src/(index|testing|client|election)\\.ts$";
const TOP = "^src/[^/]+$";

/** A folder may import only from itself, and from the rows below its own. */
const ROWS = [
  ["testing"],
  ["elections", "jobs"],
  ["leases"],
  ["connections"],
  ["settings"],
  ["runtime"],
];

const anyOf = (folders) => `^src/(${folders.join("|")})/`;
const rule = (name, from, to) => ({ name, severity: "error", from, to });

const directions = ROWS.flatMap((row, index) => {
  const below = ROWS.slice(index + 1).flat();
  return row.map((folder) =>
    rule(
      "imports-run-down",
      { path: anyOf([folder]) },
      { path: "^src/[^/]+/", pathNot: anyOf([folder, ...below]) },
    ),
  );
});

module.exports = {
  forbidden: [
    rule("no-cycle", {}, { circular: true }),
    // Otherwise a fault in resolving would hide the imports from all other rules.
    rule("no-unresolved-import", {}, { couldNotResolve: true }),
    rule("folder-needs-a-row", { path: "^src/[^/]+/", pathNot: anyOf(ROWS.flat()) }, {}),
    rule("folders-import-no-entry-point", { pathNot: TOP }, { path: ENTRY_POINTS }),
    rule(
      "public-types-import-only-each-other",
      { path: TOP, pathNot: ENTRY_POINTS },
      { path: ["^src/[^/]+/", ENTRY_POINTS] },
    ),
    rule("only-the-kit-imports-testing", { pathNot: "^src/testing" }, { path: "^src/testing" }),
    ...directions,
  ],
  options: { tsPreCompilationDeps: true },
};
