apiVersion: v2
name: sharddb
description: A distributed SQL database that speaks the PostgreSQL protocol
version: 0.3.0
appVersion: 0.3.0
kubeVersion: ">=1.25.0-0"
