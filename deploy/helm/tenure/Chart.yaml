apiVersion: v2
name: tenure
description: A lease service, replicated with Raft or stored in PostgreSQL
type: application
version: 0.1.5
appVersion: "0.1.5"
kubeVersion: ">=1.31.0-0"
keywords: [lease, lock, leader-election]
