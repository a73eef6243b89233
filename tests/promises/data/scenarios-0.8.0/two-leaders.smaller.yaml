title: An election has one winner
networks:
  app: {}
containers:
  n1:
    network: app
    image: python
    command:
    - python
    - election.py
    - n1
    - n2
    - n3
    files: .
    'on': node-1
  n2:
    network: app
    image: python
    command:
    - python
    - election.py
    - n2
    - n3
    - n1
    files: .
    'on': node-2
  n3:
    network: app
    image: python
    command:
    - python
    - election.py
    - n3
    - n1
    - n2
    files: .
    'on': node-3
timeline:
- at: 100ms
  do: kill
  id: chaos-1
  container: n2
  optional: true
  for: 1ms
- at: 800ms
  do: kill
  id: chaos-8
  container: n2
  optional: true
  for: 200ms
- at: 1s
  do: kill
  id: chaos-9
  container: n1
  optional: true
  for: 1ms
- at: 1.2s
  do: partition
  id: chaos-11
  for: 200ms
  containers:
  - n3
  to:
  - n1
  - n2
judge:
- printed: leader of term (\d+)
  at_most: 1
lasts: 2.956s
