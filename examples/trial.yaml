# The configuration of `clusterd try`. It needs no privileges and opens no port.

cluster:
  name: trial

resources:
  # Runs on one node at a time.
  job:
    agent: clusterd:Process
    params: {command: sleep infinity}

  worker:
    agent: clusterd:Process
    params: {command: sleep infinity}

clones:
  # Runs on every node.
  workers: {resource: worker}
