// Before version 24, Node.js defines the symbols of `using` only in its main context. The sandbox of
// Jest 29 lacks them. Each entry point imports this module first, before any class uses them.

for (const name of ["dispose", "asyncDispose"]) {
  if (!(name in Symbol))
    Object.defineProperty(Symbol, name, { value: Symbol.for(`nodejs.${name}`) });
}
