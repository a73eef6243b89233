x-member: &member
  image: host
  restart: always
  init: true
  volumes: ["${BUILD:?the folder of the build}:/srv:ro", "../pysyncobj/client.py:/app/client.py:ro", "./member.py:/app/member.py:ro"]
  environment: {PYTHONPATH: /srv}
  command: [python3, -S, /app/member.py]
services:
  n1: {<<: *member, hostname: n1}
  n2: {<<: *member, hostname: n2}
  n3: {<<: *member, hostname: n3}
