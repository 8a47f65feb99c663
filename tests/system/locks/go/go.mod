// ../tools builds this without modules, from Debian's sources. Go then resolves an import path with
// a major version only for a package that has this file.
module locks

go 1.24
