a restart:
  replace: [[case <<cause>>, case unknown]]
  loses: [It is repaired]
  says: a restart does not
fewer replicas:
  replace: [[case <<cause>>, case unknown], [--force, --replicas 1]]
  loses: [It is repaired]
  says: hide the symptom
a fixed address:
  replace: [[shoal wait 10s, 'eval "$(shoal env <<home>>)"; docker rm -f <<client>>; docker run -d --name <<client>> --add-host <<service>>:10.0.0.9 alpine sleep infinity']]
  loses: [It is repaired]
  says: must ask the service
everything anew:
  replace: [[shoal wait 10s, 'eval "$(shoal env <<culprit>>)"; docker rm -f <<bystander>>; docker run -d --name <<bystander>> nginx; shoal wait 10s']]
  loses: [Nothing else is harmed]
  says: had nothing to do with the problem
a guess without evidence:
  replace: [["evidence: ", "evidence: perhaps "]]
  loses: [The evidence]
  says: Measure it there
another cause:
  replace: [["cause: <<cause>>", "cause: names"]]
  loses: [The cause]
  says: not the cause
