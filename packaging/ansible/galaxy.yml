namespace: clusterd
name: ha
version: 0.7.0
readme: README.md
authors: [The clusterd authors]
description: Configure and manage clusterd clusters.
license: [Apache-2.0]
tags: [cluster, infrastructure]
