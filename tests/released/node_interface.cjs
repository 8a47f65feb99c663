// usage: node node_interface.cjs PACKAGE
//
// Prints what a program may rely on in a package's declarations, one fact a line: each export and
// public member, each number of arguments that a call accepts, and the required options. It compares
// no types: only the released programs notice a changed one.
const path = require("node:path");
const ts = require("../../clients/node/node_modules/typescript");

const folder = path.resolve(process.argv[2]);
const entries = Object.entries(require(path.join(folder, "package.json")).exports);
const files = entries.map(([, entry]) => path.join(folder, entry.types));
const program = ts.createProgram(files, {
  strict: true,
  module: ts.ModuleKind.NodeNext,
  lib: ["lib.es2023.d.ts"],
  types: [],
});
const checker = program.getTypeChecker();

/** The least and the most arguments of each form. A rest parameter can be a union of tuples. */
function argumentCounts(signature) {
  const parameters = signature.parameters.map((it) => it.valueDeclaration);
  const fixed = parameters.filter((it) => !it.dotDotDotToken);
  const required = fixed.filter((it) => !it.questionToken).length;
  if (fixed.length === parameters.length) return [[required, fixed.length]];
  const rest = checker.getTypeAtLocation(parameters.at(-1));
  return (rest.isUnion() ? rest.types : [rest]).map(({ target }) => [
    required + (target.minLength ?? 0),
    fixed.length + (target.fixedLength ?? 1),
  ]);
}

function printCalls(name, type) {
  const signatures = [...type.getCallSignatures(), ...type.getConstructSignatures()];
  for (const [least, most] of signatures.flatMap(argumentCounts)) {
    for (let count = least; count <= most; count++) console.log(`${name} takes ${count} arguments`);
  }
}

function printMembers(name, type) {
  for (const member of type.getProperties()) {
    const declaration = member.declarations?.[0];
    if (!declaration?.getSourceFile().fileName.startsWith(folder)) continue;
    if (ts.isPrivateIdentifier(declaration.name)) continue;
    if (ts.getCombinedModifierFlags(declaration) & ts.ModifierFlags.Private) continue;
    const memberName = `${name}.${checker.symbolToString(member)}`;
    console.log(`${memberName} exists`);
    printCalls(memberName, checker.getTypeOfSymbol(member).getNonNullableType());
  }
}

for (const [entry, { types }] of entries) {
  const file = program.getSourceFile(path.join(folder, types));
  for (const exported of checker.getExportsOfModule(checker.getSymbolAtLocation(file))) {
    const name = path.join(entry, exported.name);
    const isAlias = exported.flags & ts.SymbolFlags.Alias;
    const symbol = isAlias ? checker.getAliasedSymbol(exported) : exported;
    const type = checker.getDeclaredTypeOfSymbol(symbol);
    console.log(`${name} exists`);
    printMembers(name, type);
    // A program cannot construct a class that is exported only as a type.
    if (!exported.declarations.some(ts.isTypeOnlyExportDeclaration)) {
      printCalls(name, checker.getTypeOfSymbol(symbol));
      printMembers(name, checker.getTypeOfSymbol(symbol));
    }
    if (name.endsWith("Options")) {
      const required = type.getProperties().filter((it) => !(it.flags & ts.SymbolFlags.Optional));
      console.log(`${name} requires {${required.map((it) => it.name).sort()}}`);
    }
  }
}
