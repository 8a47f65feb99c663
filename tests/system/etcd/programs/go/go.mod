// ../run builds this without modules, from Debian's sources. Go then resolves an import path with
// a major version only for a package that has this file.
module programs

go 1.24

require (
	go.etcd.io/etcd/client/pkg/v3 v3.5.16
	go.etcd.io/etcd/client/v3 v3.5.16
)
